package adopt

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// sharing says when a value stands in the cluster's defaults, where a new node gets it too.
type sharing int

const (
	never sharing = iota
	ifAll
	ifMost
	// withLinks is ifMost if the patches give a new node its links, and else never.
	withLinks
)

// key is a key of the inventory that the running node decides. "" removes an inherited value.
type key struct {
	name   string
	shared sharing
	of     func(inventory.Node) string
}

var keys = []key{
	{"clusterEndpoint", ifAll, func(n inventory.Node) string { return n.ClusterEndpoint }},
	{"versionContract", ifAll, func(n inventory.Node) string { return n.VersionContract }},
	{"talosVersion", ifAll, func(n inventory.Node) string { return n.TalosVersion }},
	{"kubernetesVersion", ifAll, func(n inventory.Node) string { return n.KubernetesVersion }},
	{"schematicID", ifAll, func(n inventory.Node) string { return n.SchematicID }},
	{"installerRegistry", ifMost, func(n inventory.Node) string { return n.InstallerRegistry }},
	{"secureBoot", ifAll, func(n inventory.Node) string { return strconv.FormatBool(n.SecureBoot) }},
	{"arch", ifAll, func(n inventory.Node) string { return n.Arch }},
	{"kernelArgs", ifMost, func(n inventory.Node) string { return n.KernelArgs }},
	{"installDisk", ifAll, func(n inventory.Node) string { return n.InstallDisk }},
	{"installDiskModel", ifAll, func(n inventory.Node) string { return n.InstallDiskModel }},
	{"vip", ifAll, func(n inventory.Node) string { return n.VIP }},
	{"gateway", ifMost, func(n inventory.Node) string { return n.Gateway }},
	{"interface", withLinks, func(n inventory.Node) string { return n.Interface }},
	{"vlan", ifMost, func(n inventory.Node) string { return n.VLAN }},
	{"mtu", ifMost, func(n inventory.Node) string { return n.MTU }},
	{"bond.members", ifMost, func(n inventory.Node) string { return strings.Join(n.Bond.Members, " ") }},
	{"bond.mode", ifMost, func(n inventory.Node) string { return n.Bond.Mode }},
	{"machineConfig", ifAll, func(n inventory.Node) string { return n.MachineConfig }},
	{"talosconfig", ifAll, func(n inventory.Node) string { return n.Talosconfig }},
	{"networkFrom", withLinks, func(n inventory.Node) string { return n.NetworkFrom }},
	{"labels." + layout.RoleLabel, never, inventory.Node.MachineType},
	{"labels." + derive.AutoHostnameLabel, never, func(n inventory.Node) string { return n.Labels[derive.AutoHostnameLabel] }},
}

// pinned are written even if the root has the same value, which may change for another cluster's sake.
var pinned = []string{"talosVersion", "kubernetesVersion", "versionContract"}

// oneMachine matches a value that no other machine can have.
var oneMachine = regexp.MustCompile(`(?i)/dev/disk/by-(id|uuid)/|([0-9a-f]{2}:){5}[0-9a-f]{2}|\benx[0-9a-f]{12}`)

// usual returns the value for the cluster's defaults, if there is one.
func (k key) usual(nodes []inventory.Node, sharesLinks bool) (value string, shared bool) {
	if k.shared == never || k.shared == withLinks && !sharesLinks {
		return "", false
	}
	if k.name == "bond.mode" { // a mode without members is an error
		if _, shared := (key{shared: k.shared, of: func(n inventory.Node) string { return strings.Join(n.Bond.Members, " ") }}).usual(nodes, sharesLinks); !shared {
			return "", false
		}
	}
	counts := map[string]int{}
	for _, n := range nodes {
		value = k.of(n)
		if counts[value]++; counts[value] == len(nodes) || k.shared != ifAll && 2*counts[value] > len(nodes) {
			return value, !oneMachine.MatchString(value)
		}
	}
	return "", false
}

func (e *editor) setKey(k key, wanted []inventory.Node, sharesLinks bool) error {
	usual, shared := k.usual(wanted, sharesLinks)
	inherits := func(n inventory.Node) bool { return path.Dir(n.Origin(k.name).File) == "." }
	// A new default also reaches the nodes that are content with the old one.
	replaced := shared && e.defaults != "" && slices.ContainsFunc(e.has, func(n inventory.Node) bool { return inherits(n) && k.of(n) != usual })
	for i, n := range e.has {
		value := k.of(wanted[i])
		if value == k.of(n) && (!inherits(n) || !replaced && !slices.Contains(pinned, k.name)) {
			continue
		}
		file, err := e.fileFor(n, k.name, shared && value == usual)
		if err != nil {
			return err
		}
		if k.name == "schematicID" && n.Schematic != nil {
			e.set(file, "schematic")
		}
		values := strings.Fields(value)
		if k.name == "kernelArgs" && value != "" {
			values = []string{strings.Join(values, " ")}
		}
		e.set(file, k.name, values...)
	}
	return nil
}

// shareNetmask lets a new node have a bare ip.
func (e *editor) shareNetmask(members []*member) {
	first, _ := members[0].address()
	for i, m := range members {
		address, known := m.address()
		if e.defaults == "" || !known || address.Bits() != first.Bits() || path.Dir(e.has[i].Origin("netmask").File) != "." || e.has[i].IP != "" {
			return
		}
	}
	if bits, _ := inventory.MaskBits(e.has[0].Netmask); bits != first.Bits() {
		e.set(e.defaults, "netmask", strconv.Itoa(first.Bits()))
	}
}

// dropUnbootable takes back the values for the boot that validation has refused, such as a VLAN with Secure Boot. The node runs
// all the same, and is not wiped without them.
func (e *editor) dropUnbootable() (dropped bool) {
	for _, f := range e.Findings {
		if f.Severity != inventory.Error || !slices.Contains(bootKeys, f.Field) {
			continue
		}
		section, _, _ := strings.Cut(f.Field, ".")
		before := len(e.fields[f.File])
		if before == 0 {
			continue
		}
		e.fields[f.File] = slices.DeleteFunc(e.fields[f.File], func(one discovery.Field) bool { return strings.HasPrefix(one.Name+".", section+".") })
		if len(e.fields[f.File]) < before {
			dropped = true
			e.note("%s gets no %s: %s.", f.File, section, f.Message)
		}
	}
	return dropped
}
