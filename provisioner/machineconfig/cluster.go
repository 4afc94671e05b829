package machineconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// Cluster describes a cluster whose configs are to be generated.
type Cluster struct {
	Name     string
	Endpoint string // URL of the Kubernetes API: https://10.20.0.10:6443
	// TalosVersion is the version of the nodes, such as v1.14.1.
	TalosVersion string
	// KubernetesVersion has no "v". "" means the one for new clusters with this version of Talos.
	KubernetesVersion string
	// InstallDisk is a device path. "" means that a patch names the disk.
	InstallDisk string
	// Schematic and SecureBoot select the image to install.
	Schematic  string
	SecureBoot bool
	// Registry is where nodes pull that image from. "" means the public Image Factory.
	Registry string
	// PodSubnet and ServiceSubnet are for Kubernetes. "" means the defaults of Talos.
	PodSubnet, ServiceSubnet string
	// Endpoints and Nodes are the addresses in the talosconfig.
	Endpoints, Nodes []string
	// Secrets is the file of an existing secrets bundle. "" means new secrets.
	Secrets string
	// Loaded are used in place of that file, if they are set.
	Loaded *Secrets `json:"-"`
}

// clusterName matches a DNS label, because the name becomes part of names in Kubernetes and in
// certificates.
var clusterName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// Generate makes the files of a cluster with Talos' own generators, for its version of Talos.
func (c Cluster) Generate() (Files, error) {
	row, kube, err := c.check()
	if err != nil {
		return Files{}, err
	}
	contract, err := config.ParseContractFromVersion(fmt.Sprintf("v1.%d", row.Minor))
	if err != nil {
		return Files{}, fmt.Errorf("generate the configs of %s: %w", c.Name, err)
	}
	bundle, fresh, err := c.secrets(contract)
	if err != nil {
		return Files{}, err
	}
	input, err := generate.NewInput(c.Name, c.Endpoint, kube,
		generate.WithSecretsBundle(bundle), generate.WithVersionContract(contract),
		generate.WithInstallDisk(c.InstallDisk), generate.WithInstallImage(c.Image()),
		generate.WithEndpointList(c.Endpoints),
	)
	if err != nil {
		return Files{}, fmt.Errorf("generate the configs of %s: %w", c.Name, err)
	}
	if c.PodSubnet != "" {
		input.PodNet = []string{c.PodSubnet}
	}
	if c.ServiceSubnet != "" {
		input.ServiceNet = []string{c.ServiceSubnet}
	}
	content := map[string][]byte{NodePatchFile: nodePatch(contract)}
	if fresh {
		if content[SecretsFile], err = yaml.Marshal(bundle); err != nil {
			return Files{}, fmt.Errorf("write the secrets of %s: %w", c.Name, err)
		}
	}
	for name, kind := range map[string]machine.Type{ControlPlaneFile: machine.TypeControlPlane, WorkerFile: machine.TypeWorker} {
		var generated Config
		provider, err := input.Config(kind)
		if err == nil {
			generated, err = encodeGenerated(provider, bundle)
		}
		if err != nil {
			return Files{}, fmt.Errorf("generate %s of %s: %w", name, c.Name, err)
		}
		content[name] = append(slices.Clip(generated.Data()), c.installerDocument(contract)...)
	}
	talosconfig, err := input.Talosconfig()
	if err != nil {
		return Files{}, fmt.Errorf("generate the talosconfig of %s: %w", c.Name, err)
	}
	talosconfig.Contexts[c.Name].Nodes = c.Nodes
	if content[TalosconfigFile], err = talosconfig.Bytes(); err != nil {
		return Files{}, fmt.Errorf("write the talosconfig of %s: %w", c.Name, err)
	}
	return Files{kube, &held{content}}, nil
}

// Image returns the installer that the configs name.
func (c Cluster) Image() string {
	public, path, _ := strings.Cut(InstallerImage(c.TalosVersion, c.Schematic, c.SecureBoot), "/")
	return cmp.Or(strings.TrimSuffix(c.Registry, "/"), public) + "/" + path
}

// installerDocument names an installer of another registry where Talos' generator names none. Since
// 1.14, that leaves out the whole installation if there is no disk.
func (c Cluster) installerDocument(contract *config.VersionContract) string {
	if c.InstallDisk != "" || !contract.UnattendedInstallConfig() || c.Image() == InstallerImage(c.TalosVersion, c.Schematic, c.SecureBoot) {
		return ""
	}
	return fmt.Sprintf("---\napiVersion: v1alpha1\nkind: UnattendedInstallConfig\ninstaller:\n    image: %q\nprovisioning:\n    wipe: false\n", c.Image())
}

// check returns errors in the request before keys are made, and the version of Kubernetes.
func (c Cluster) check() (release.TalosMinor, string, error) {
	if !clusterName.MatchString(c.Name) {
		return release.TalosMinor{}, "", fmt.Errorf("%q is not a valid cluster name: use lower-case letters, digits and hyphens", c.Name)
	}
	if err := CheckEndpoint(c.Endpoint); err != nil {
		return release.TalosMinor{}, "", err
	}
	row, err := rowOf(c.TalosVersion)
	if err != nil {
		return release.TalosMinor{}, "", err
	}
	kube := strings.TrimPrefix(c.KubernetesVersion, "v")
	if kube == "" {
		kube = row.DefaultKubernetes
	}
	if _, ok := ParseVersion(kube); !ok {
		return release.TalosMinor{}, "", fmt.Errorf("%q is not a Kubernetes version: use a value like 1.36.3", c.KubernetesVersion)
	}
	if faults := versions.Check(versions.Node{Talos: c.TalosVersion, Images: versions.Images{talos.Kubelet: kube}}, versions.Cluster{}); faults != nil {
		return release.TalosMinor{}, "", fmt.Errorf("kubernetes %s is not compatible: %s", kube, faults[0].Reason)
	}
	if err := c.checkSubnets(); err != nil {
		return release.TalosMinor{}, "", err
	}
	if c.InstallDisk != "" && !strings.HasPrefix(c.InstallDisk, "/dev/") {
		return release.TalosMinor{}, "", fmt.Errorf("%q is not a disk: write its path, like /dev/sda or /dev/disk/by-id/…", c.InstallDisk)
	}
	return row, kube, nil
}

// checkSubnets makes sure that no machine of the cluster is in the subnets of its pods and
// services.
func (c Cluster) checkSubnets() error {
	var s subnets
	for _, subnet := range []struct {
		given  string
		target *[]string
	}{{c.PodSubnet, &s.Pods}, {c.ServiceSubnet, &s.Services}} {
		if subnet.given == "" {
			continue
		}
		prefix, err := netip.ParsePrefix(subnet.given)
		if err != nil || prefix != prefix.Masked() {
			return fmt.Errorf("%q is not a valid subnet: use a value like 172.30.0.0/16", subnet.given)
		}
		*subnet.target = []string{subnet.given}
	}
	machines := slices.Clone(c.Nodes)
	if u, err := url.Parse(c.Endpoint); err == nil {
		machines = append(machines, u.Hostname())
	}
	for _, address := range machines {
		if subnet := s.around(address); subnet != "" {
			return fmt.Errorf("the address %s is in the cluster's %s, and Talos would omit it from its certificates: give the cluster other subnets with --pod-subnet and --service-subnet, such as 172.20.0.0/16 and 172.30.0.0/16", address, subnet)
		}
	}
	return nil
}

// CheckEndpoint requires https, and a name or address that the nodes can reach.
func CheckEndpoint(endpoint string) error {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return errors.New("the endpoint must be the URL of the cluster's Kubernetes API, like https://10.20.0.10:6443 or https://k8s.example.com:6443")
	}
	if addr, err := netip.ParseAddr(u.Hostname()); err == nil && (addr.String() == "127.0.0.1" || addr == netip.IPv6Loopback() || addr.IsUnspecified()) {
		return fmt.Errorf("the endpoint %s is each node's own loopback: specify the address of a control plane node, of a VIP or of a load balancer", endpoint)
	}
	return nil
}

// secrets reads the secrets bundle, or makes a new one. Its errors contain nothing from the bundle
// (I9).
func (c Cluster) secrets(contract *config.VersionContract) (bundle *secrets.Bundle, fresh bool, err error) {
	if c.Loaded != nil {
		return &c.Loaded.bundle.Bundle, false, nil
	}
	if c.Secrets == "" {
		bundle, err = secrets.NewBundle(secrets.NewFixedClock(time.Now()), contract)
		if err != nil {
			return nil, false, fmt.Errorf("generate the secrets of %s: %w", c.Name, err)
		}
		return bundle, true, nil
	}
	loaded, err := ReadSecrets(c.Secrets)
	if err != nil {
		return nil, false, fmt.Errorf("read the secrets of %s: %w", c.Name, err)
	}
	return &loaded.bundle.Bundle, false, nil
}

// ContractOf returns the version contract of a new cluster with a version of Talos.
func ContractOf(talosVersion string) string {
	v, _ := ParseVersion(talosVersion) // Generate reports a wrong one
	return fmt.Sprintf("v%d.%d", v[0], min(v[1], NewestKnown))
}
