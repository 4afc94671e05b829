package fleet

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// Roles of machines, as in the inventory's label role.
const (
	RoleControlPlane = "controlplane"
	RoleWorker       = "worker"
)

// Cluster is one cluster of a fleet.
type Cluster struct {
	// Name is the folder in the inventory and the cluster's name in the machine configs.
	Name string
	// ControlPlanes and Workers are the numbers of machines with each role.
	ControlPlanes, Workers int
}

// place returns the cluster and role of the i-th machine.
func (c Config) place(i int) (cluster, role string) {
	for _, one := range c.Clusters {
		switch {
		case i < one.ControlPlanes:
			return one.Name, RoleControlPlane
		case i < one.ControlPlanes+one.Workers:
			return one.Name, RoleWorker
		}
		i -= one.ControlPlanes + one.Workers
	}
	return c.Cluster, ""
}

// clusterNames returns the folders that have machines.
func (f *Fleet) clusterNames() []string {
	var names []string
	for _, m := range f.machines {
		if !slices.Contains(names, m.Cluster) {
			names = append(names, m.Cluster)
		}
	}
	return names
}

// writeMachineConfigs writes configs/<cluster>/: talosconfig, and a config for every machine that
// has a role.
func (f *Fleet) writeMachineConfigs() error {
	for _, cluster := range f.clusterNames() {
		input, err := f.configInput(cluster)
		if err != nil {
			return fmt.Errorf("make machine configs for the emulated cluster %s: %w", cluster, err)
		}
		for _, m := range f.machines {
			if m.Cluster != cluster || m.Role == "" {
				continue
			}
			text, err := m.machineConfig(input)
			if err != nil {
				return fmt.Errorf("make the machine config of the emulated node %s: %w", m.Name, err)
			}
			kubelet := constants.KubeletImage + ":v" + input.KubernetesVersion
			text = strings.Replace(text, kubelet, kubelet+m.KubeletVariant, 1)
			if err := f.writeFile("configs/"+cluster+"/"+m.Name+".yaml", text, 0o600); err != nil {
				return err
			}
		}
		if err := f.writeTalosconfig(cluster, input); err != nil {
			return err
		}
	}
	return nil
}

// configInput returns what the configs of a cluster have in common: its secrets, the endpoint on
// its first control plane, and matching versions.
func (f *Fleet) configInput(cluster string) (*generate.Input, error) {
	version := f.config.TalosVersion
	contract, err := config.ParseContractFromVersion(orDefault(f.config.Contract, version))
	if err != nil {
		return nil, err
	}
	bundle, err := secrets.NewBundle(secrets.NewClock(), contract, secrets.WithECDSAServiceAccountKey()) // an RSA key would take seconds
	if err != nil {
		return nil, err
	}
	kubernetes, err := kubernetesFor(version)
	if err != nil {
		return nil, err
	}
	var endpoints []string
	for _, m := range f.machines {
		if m.Cluster == cluster && m.Role == RoleControlPlane {
			endpoints = append(endpoints, m.IP.String())
		}
	}
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("it has no control plane: give it one")
	}
	endpoint := endpoints[0]
	if f.config.Kubernetes {
		endpoint = f.kubernetesAddress(cluster).String()
	}
	options := []generate.Option{
		generate.WithSecretsBundle(bundle), generate.WithVersionContract(contract), generate.WithEndpointList(endpoints),
		generate.WithInstallDisk("/dev/vda"),
		generate.WithInstallImage("factory.talos.dev/metal-installer/" + VanillaSchematic + ":" + version),
	}
	if f.config.Containers {
		options = append(options, containerOptions()...)
	}
	return generate.NewInput(cluster, fmt.Sprintf("https://%s:%d", endpoint, kubernetesPort), kubernetes, options...)
}

// kubernetesFor returns a version of Kubernetes that this version of Talos supports: the default of
// the Talos library, or an older one.
func kubernetesFor(version string) (string, error) {
	talos, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: version})
	if err != nil {
		return "", err
	}
	for _, candidate := range []string{constants.DefaultKubernetesVersion, "1.37.0", "1.35.0", "1.34.0", "1.33.0", "1.32.0", "1.31.0", "1.30.0"} {
		kubernetes, err := compatibility.ParseKubernetesVersion(candidate)
		if err == nil && kubernetes.SupportedWith(talos) == nil {
			return candidate, nil
		}
	}
	return constants.DefaultKubernetesVersion, nil
}

// machineConfig returns the config of one machine: the config of its role, with the machine's name.
func (m *Machine) machineConfig(input *generate.Input) (string, error) {
	kind := machinetype.TypeWorker
	if m.Role == RoleControlPlane {
		kind = machinetype.TypeControlPlane
	}
	provider, err := input.Config(kind)
	if err != nil {
		return "", err
	}
	if m.fleet.config.Containers { // the runtime gives them their names and addresses
		return provider.EncodeString(encoder.WithComments(encoder.CommentsDisabled))
	}
	if provider, err = named(provider, m.Name); err != nil {
		return "", err
	}
	if provider, err = provider.PatchV1Alpha1(m.configureAddress); err != nil {
		return "", err
	}
	text, err := provider.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
	if m.installDisk != "" {
		text = bytes.ReplaceAll(text, []byte("/dev/vda"), []byte(m.installDisk))
	}
	if err != nil || m.volumes == "" {
		return string(text), err
	}
	// From 1.14 on, a generated config has a document for EPHEMERAL already.
	patch, err := configpatcher.LoadPatch([]byte(m.volumes))
	if err != nil {
		return "", err
	}
	patched, err := configpatcher.Apply(configpatcher.WithBytes(text), []configpatcher.Patch{patch})
	if err != nil {
		return "", err
	}
	text, err = patched.Bytes()
	return string(text), err
}

// configureAddress adds the machine's address to a config. The kernel arguments of the network boot
// are missing when the machine boots its disk.
func (m *Machine) configureAddress(c *v1alpha1.Config) error {
	if c.MachineConfig.MachineNetwork == nil { //nolint:staticcheck // every version takes it
		c.MachineConfig.MachineNetwork = &v1alpha1.NetworkConfig{} //nolint:staticcheck // as above
	}
	c.MachineConfig.MachineNetwork.NetworkInterfaces = v1alpha1.NetworkDeviceList{{ //nolint:staticcheck // as above
		DeviceInterface: "eth0",
		DeviceAddresses: []string{netip.PrefixFrom(m.IP, m.fleet.config.Network.Bits()).String()},
		DeviceRoutes:    []*v1alpha1.Route{{RouteNetwork: "0.0.0.0/0", RouteGateway: m.fleet.address(relayOffset).String()}},
	}}
	if m.fleet.config.VIP && m.Role == RoleControlPlane {
		vip := &v1alpha1.DeviceVIPConfig{SharedIP: m.fleet.kubernetesAddress(m.Cluster).String()}
		c.MachineConfig.MachineNetwork.NetworkInterfaces[0].DeviceVIPConfig = vip //nolint:staticcheck // as above
	}
	if m.fleet.config.TwoNetworks {
		second, device := m.fleet.SecondNetwork(), c.MachineConfig.MachineNetwork.NetworkInterfaces[0] //nolint:staticcheck // as above
		device.DeviceAddresses = append(device.DeviceAddresses, netip.PrefixFrom(m.SecondIP(), second.Bits()).String())
		if m.Role == RoleControlPlane {
			c.ClusterConfig.EtcdConfig.EtcdAdvertisedSubnets = []string{second.String()} //nolint:staticcheck // as above
		}
	}
	return nil
}

// SecondNetwork returns the subnet of the addresses that Config.TwoNetworks adds.
func (f *Fleet) SecondNetwork() netip.Prefix { return netip.PrefixFrom(f.address(secondOffset), 18) }

// SecondIP returns the machine's address in the fleet's SecondNetwork.
func (m *Machine) SecondIP() netip.Addr { return m.fleet.address(secondOffset + 1 + m.index) }

// named sets the host name in a config. From 1.12 on, there is a separate document for it.
func named(provider config.Provider, name string) (config.Provider, error) {
	documents := provider.Documents()
	for i, d := range documents {
		if d.Kind() != network.HostnameKind {
			continue
		}
		hostname := network.NewHostnameConfigV1Alpha1()
		hostname.ConfigHostname = name
		documents[i] = hostname
		return container.New(documents...)
	}
	return provider.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		c.MachineConfig.MachineNetwork = &v1alpha1.NetworkConfig{NetworkHostname: name} //nolint:staticcheck // for old versions
		return nil
	})
}

func (f *Fleet) writeTalosconfig(cluster string, input *generate.Input) error {
	talosconfig, err := input.Talosconfig()
	if err != nil {
		return fmt.Errorf("make the talosconfig of the emulated cluster %s: %w", cluster, err)
	}
	text, err := talosconfig.Bytes()
	if err != nil {
		return fmt.Errorf("make the talosconfig of the emulated cluster %s: %w", cluster, err)
	}
	return f.writeFile("configs/"+cluster+"/talosconfig", string(text), 0o600)
}
