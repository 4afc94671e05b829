package machineconfig

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// nodePatch returns a patch template with what differs between nodes. Kernel arguments only apply
// to the boot from the network, so without this patch an installed node would use DHCP.
func nodePatch(contract *config.VersionContract) []byte {
	// `cluster init` refuses to update a cluster with an edited copy if this text has changed, so it must not be reworded.
	return fmt.Appendf(nil, `# This patch is made from the inventory for each node. It sets the hostname, the card or bond,
# VLAN, MTU, address, gateway, virtual IP, DNS and time servers, and the install disk.
# The version is the one that the configs beside it were generated for. An upgrade leaves it as it is.
# Put your own settings into another file of configPatches.
{{ nodePatch "v%d.%d" }}
`, contract.Major, contract.Minor)
}

// generatedPatch collects the settings of one node. Talos moves them from the section machine into
// documents of their own, version by version, and refuses a config that has one in both places.
type generatedPatch struct {
	Machine struct {
		Network struct {
			Hostname    string             `yaml:"hostname,omitempty"`
			Nameservers []string           `yaml:"nameservers,omitempty"`
			Interfaces  []*v1alpha1.Device `yaml:"interfaces,omitempty"`
		} `yaml:"network,omitempty"`
		Time struct {
			Servers []string `yaml:"servers,omitempty"`
		} `yaml:"time,omitempty"`
		Install struct {
			Disk     string `yaml:"disk,omitempty"`
			Image    string `yaml:"image,omitempty"`
			Selector struct {
				Patch string `yaml:"$patch,omitempty"`
				Model string `yaml:"model,omitempty"`
			} `yaml:"diskSelector,omitempty"`
		} `yaml:"install,omitempty"`
	} `yaml:"machine"`

	documents  []any
	unattended *runtime.UnattendedInstallConfigV1Alpha1 // one of them, or nil
}

// generatePatch is the template function nodePatch. base is the config that will be patched.
func generatePatch(n inventory.Node, base Config, version string) (string, error) {
	contract, err := config.ParseContractFromVersion(version)
	if err != nil {
		return "", errors.New(`nodePatch takes a Talos version, like "v1.14"`)
	}
	w, err := networkOf(n)
	if err != nil {
		return "", err
	}
	if !base.ControlPlane() {
		w.VIP = netip.Addr{}
	}
	var p generatedPatch
	switch {
	case n.NetworkFrom == inventory.NetworkFromPatches:
	case !contract.HostDNSMultidocConfig():
		p.hostname(n.Name, contract)
		p.servers(w)
		err = p.device(w)
	case slices.Contains(n.LegacySections, inventory.LegacyInterfaces):
		p.hostname(n.Name, contract)
		p.serverDocuments(n, w)
		err = p.device(w)
	default:
		p.hostname(n.Name, contract)
		p.serverDocuments(n, w)
		err = p.linkDocuments(w)
	}
	if err := errors.Join(err, p.installDisk(n, base, contract)); err != nil {
		return "", err
	}
	p.followInstaller(n, base)
	return p.encode()
}

func (p *generatedPatch) encode() (string, error) {
	parts := make([][]byte, 0, 1+len(p.documents))
	for _, d := range append([]any{p}, p.documents...) {
		part, err := yaml.Marshal(d)
		if err != nil {
			return "", err
		}
		if string(part) != "machine: {}\n" {
			parts = append(parts, part)
		}
	}
	return string(bytes.Join(parts, []byte("---\n"))), nil
}

func (p *generatedPatch) hostname(name string, contract *config.VersionContract) {
	if !contract.MultidocNetworkConfigSupported() {
		p.Machine.Network.Hostname = name
		return
	}
	d := network.NewHostnameConfigV1Alpha1()
	d.ConfigAuto, d.ConfigHostname = new(nethelpers.AutoHostnameKindOff), name
	p.documents = append(p.documents, d)
}

// servers sets the DNS and time servers up to Talos 1.13.
func (p *generatedPatch) servers(w inventory.Network) {
	for _, server := range w.DNS {
		if server.IsValid() {
			p.Machine.Network.Nameservers = append(p.Machine.Network.Nameservers, server.String())
		}
	}
	if w.NTP != "" {
		p.Machine.Time.Servers = []string{w.NTP}
	}
}

// serverDocuments sets the DNS and time servers since Talos 1.14.
func (p *generatedPatch) serverDocuments(n inventory.Node, w inventory.Network) {
	if slices.Contains(n.LegacySections, inventory.LegacyResolver) {
		p.servers(inventory.Network{DNS: w.DNS})
		w = inventory.Network{NTP: w.NTP}
	}
	resolver := network.NewResolverConfigV1Alpha1()
	for _, server := range w.DNS {
		if server.IsValid() {
			resolver.ResolverNameservers = append(resolver.ResolverNameservers, network.NameserverConfig{Address: meta.Addr{Addr: server}})
		}
	}
	if len(resolver.ResolverNameservers) > 0 {
		p.documents = append(p.documents, resolver)
	}
	if w.NTP != "" {
		d := network.NewTimeSyncConfigV1Alpha1()
		d.TimeNTP = &network.NTPConfig{Servers: []string{w.NTP}}
		p.documents = append(p.documents, d)
	}
}

// installDisk sets the disk in the form that the base config uses. If that says nothing about the
// installation, the installer is named too.
func (p *generatedPatch) installDisk(n inventory.Node, base Config, contract *config.VersionContract) (err error) {
	if n.InstallDisk+n.InstallDiskModel == "" {
		return nil
	}
	install, image := base.Install(), ""
	if !install.Given && !n.GeneratesConfig() { // withInstaller knows the registry
		image = Source{}.installer(n)
	}
	d := runtime.NewUnattendedInstallConfigV1Alpha1()
	switch {
	case slices.Contains(base.Kinds(), d.Kind()):
	case !install.Given && contract.UnattendedInstallConfig() && !keepsInstallSection(n):
		d.Installer.Image, d.ProvisioningSpec.Wipe = image, new(false) // as talosctl gen config writes it
	case n.InstallDisk == "":
		p.Machine.Install.Selector.Model, p.Machine.Install.Image = n.InstallDiskModel, image
		return nil
	default:
		p.Machine.Install.Disk, p.Machine.Install.Image = n.InstallDisk, image
		if install.Selector != nil { // it would have priority over the disk
			p.Machine.Install.Selector.Patch = "delete"
		}
		return nil
	}
	d.ProvisioningSpec.DiskSelector.Match, err = parseDiskMatch(matchOfNode(n))
	p.documents, p.unattended = append(p.documents, d), d
	return err
}

// followInstaller gives an installer of the Image Factory the node's version and schematic, so that the
// files of `cluster init` stay right after an upgrade.
func (p *generatedPatch) followInstaller(n inventory.Node, base Config) {
	old := base.Install().Image
	image, isInstaller := ParseImage(old)
	if !isInstaller || image.Schematic == "" || n.TalosVersion == "" {
		return
	}
	repository, _, _ := strings.Cut(old, "/"+image.Schematic)
	switch wanted := repository + "/" + cmp.Or(n.SchematicID, image.Schematic) + ":" + n.TalosVersion; {
	case wanted == old:
	case !base.HasKind(UnattendedKind):
		p.Machine.Install.Image = wanted
	case p.unattended != nil:
		p.unattended.Installer.Image = wanted
	default:
		p.documents = append(p.documents, installerPatch(base, wanted))
	}
}

// installerPatch returns the document that changes only the installer of an UnattendedInstallConfig. It
// repeats the selector of the disk, because Talos replaces that one even with an empty one.
func installerPatch(base Config, image string) *runtime.UnattendedInstallConfigV1Alpha1 {
	d := runtime.NewUnattendedInstallConfigV1Alpha1()
	d.Installer.Image = image
	if match := base.Install().Match; match != "" {
		_ = d.ProvisioningSpec.DiskSelector.Match.UnmarshalText([]byte(match)) // it only stores the text
	}
	return d
}

// matchOfNode returns the expression that selects the disk that the inventory names.
func matchOfNode(n inventory.Node) string {
	if n.InstallDisk == "" {
		return fmt.Sprintf("disk.model == %q", n.InstallDiskModel)
	}
	return MatchOfPath(n.InstallDisk)
}

// MatchOfPath returns the expression that selects the disk with a path.
func MatchOfPath(path string) string { return effective.DiskAt(path) }

// useNodePatch is the remedy for a config that lacks what the inventory says.
const useNodePatch = `let the inventory set it: the entire content of ` + NodePatchFile + ` can be {{ nodePatch "VERSION" }}, with the Talos version that the configs were generated for`

// inventoryDisk refuses a config that would overwrite another disk than the inventory names.
func (k *checker) inventoryDisk() {
	i, field, disk := k.Install(), "installDisk", k.node.InstallDisk
	follows := i.Selector == nil && i.Disk == disk
	if disk == "" { // the selector would overrule the path of a patch
		field, disk = "installDiskModel", k.node.InstallDiskModel
		follows = i.Selector["model"] == disk && (i.Disk == "" || !k.node.GeneratesConfig())
	}
	if disk == "" || !i.Given || follows || i.Match == matchOfNode(k.node) {
		return
	}
	k.fail(inventory.RuleConfigDisk, "remove one of the two, or "+useNodePatch, "has %s%s, but %s is %s (%s)", i.says(), k.diskPatch(), field, disk, k.node.Origin(field))
}
