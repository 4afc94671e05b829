package adopt

import (
	"maps"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/internal/layout"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/discovery"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// key is a key of the inventory that the running node decides. "" removes an inherited value.
type key struct {
	name string
	// shared lets a value that all nodes have stand in the cluster's defaults.
	shared bool
	of     func(inventory.Node) string
}

var keys = []key{
	{"clusterEndpoint", true, func(n inventory.Node) string { return n.ClusterEndpoint }},
	{"versionContract", true, func(n inventory.Node) string { return n.VersionContract }},
	{"talosVersion", true, func(n inventory.Node) string { return n.TalosVersion }},
	{"kubernetesVersion", true, func(n inventory.Node) string { return n.KubernetesVersion }},
	{"schematicID", true, func(n inventory.Node) string { return n.SchematicID }},
	{"secureBoot", true, func(n inventory.Node) string { return strconv.FormatBool(n.SecureBoot) }},
	{"arch", true, func(n inventory.Node) string { return n.Arch }},
	{"installDisk", true, func(n inventory.Node) string { return n.InstallDisk }},
	{"vip", true, func(n inventory.Node) string { return n.VIP }},
	{"gateway", true, func(n inventory.Node) string { return n.Gateway }},
	{"machineConfig", true, func(n inventory.Node) string { return n.MachineConfig }},
	{"talosconfig", true, func(n inventory.Node) string { return n.Talosconfig }},
	{"networkFrom", false, func(n inventory.Node) string { return n.NetworkFrom }},
	{"labels." + layout.RoleLabel, false, inventory.Node.MachineType},
}

// pinned are written even if the root has the same value, which may change for another cluster's sake.
var pinned = []string{"talosVersion", "kubernetesVersion", "versionContract"}

// editor collects the fields to set in the files of the inventory.
type editor struct {
	*Plan
	// has are the members' nodes with the values that they have or would inherit.
	has []inventory.Node
	// defaults is the cluster's file of defaults, or "" if it would reach other nodes too.
	defaults string
	fields   map[string][]discovery.Field
}

// describe makes the changes of the inventory, and returns the members as it would then have them.
func (p *Plan) describe(members []*member, derived []machineconfig.RunningNode) ([]inventory.Node, error) {
	e := &editor{Plan: p, fields: map[string][]discovery.Field{}}
	if err := e.findFiles(members); err != nil {
		return nil, err
	}
	wanted, vip := make([]inventory.Node, len(members)), sharedVIP(members)
	for i, m := range members {
		address, err := e.setAddress(e.has[i], m)
		if err != nil {
			return nil, err
		}
		e.setIdentity(e.has[i], m, members)
		wanted[i] = derived[i].Node
		wanted[i].Arch, wanted[i].VIP = m.platform.Arch, vip
		if gateway, err := netip.ParseAddr(e.has[i].Gateway); err == nil && (address.Contains(gateway) || address.IsSingleIP()) {
			wanted[i].Gateway = e.has[i].Gateway
		}
		if e.has[i].Install && e.has[i].Origin("install").File == e.has[i].File {
			p.note("%s gets install: false, so that no run installs it while it is silent.", m.Hostname)
		}
		e.set(e.has[i].File, "install", "false")
	}
	if err := e.setReferences(); err != nil {
		return nil, err
	}
	for _, k := range keys {
		if err := e.setKey(k, wanted); err != nil {
			return nil, err
		}
	}
	tree, err := e.load()
	if err == nil && len(p.options.BMCs) > 0 {
		e.joinBMCs(tree)
		tree, err = e.load()
	}
	if err != nil {
		return nil, err
	}
	return e.membersIn(tree), nil
}

// findFiles gives each member its file. One that exists must have the member's name, and its machine.
func (e *editor) findFiles(members []*member) error {
	dir, name := e.options.Inventory, e.options.Name
	before, _, err := discovery.Load(dir, nil)
	if err != nil {
		return err
	}
	var empty []discovery.Change
	for _, m := range members {
		n := inventory.Node{File: name + "/" + m.Hostname + ".yaml"}
		for _, other := range before.Nodes {
			on, same, why := identity.Compare([]identity.Facts{other.Facts()}, m.Facts)
			switch named := other.Cluster == name && other.Name == m.Hostname; {
			case named && on != "" && !same:
				return refuse("%s describes another machine than the running %s: %s; correct or remove the file", other.File, m.Hostname, why)
			case named:
				n = other
			case same && (on == identity.KeyUUID || on == identity.KeyMAC || on == identity.KeyNodeID):
				return refuse("%s describes the machine that runs as %s: rename the file to %s", other.File, m.Hostname, name+"/"+m.Hostname+".yaml")
			}
		}
		if e.has = append(e.has, n); n.Name == "" {
			empty = append(empty, discovery.Change{File: n.File})
		}
	}
	tree, _, err := discovery.Load(dir, empty)
	if err != nil {
		return err
	}
	if e.has = e.membersIn(tree); len(e.has) < len(members) || slices.ContainsFunc(e.has, func(n inventory.Node) bool { return n.Cluster != name }) {
		return refuse("the files in %s would not be nodes of the cluster %s: give the cluster another name", filepath.Join(dir, name), name)
	}
	e.defaults = name + "/_defaults.yaml"
	if _, err := os.Stat(filepath.Join(dir, name, "_defaults.yml")); err == nil {
		e.defaults = name + "/_defaults.yml"
	}
	for _, n := range tree.Nodes {
		if strings.HasPrefix(n.File, name+"/") != e.isMember(n.File) {
			e.note("The folder %s does not have the members alone (%s), so each member has all of its values in its own file.", name, n.File)
			e.defaults = ""
			break
		}
	}
	return nil
}

func (e *editor) isMember(file string) bool {
	return slices.ContainsFunc(e.has, func(n inventory.Node) bool { return n.File == file })
}

func (e *editor) membersIn(tree *inventory.Tree) (nodes []inventory.Node) {
	for _, member := range e.has {
		if i := slices.IndexFunc(tree.Nodes, func(n inventory.Node) bool { return n.File == member.File }); i >= 0 {
			nodes = append(nodes, tree.Nodes[i])
		}
	}
	return nodes
}

// set keeps the first value for a key. Without a value, the key is null.
func (e *editor) set(file, name string, values ...string) {
	if !slices.ContainsFunc(e.fields[file], func(f discovery.Field) bool { return f.Name == name }) {
		e.fields[file] = append(e.fields[file], discovery.Field{Name: name, Values: values})
	}
}

// fileFor returns where a node gets a value without replacing one that a person has written.
func (e *editor) fileFor(n inventory.Node, name string, common bool) (string, error) {
	switch from := n.Origin(name); {
	case from.File == n.File:
		return "", refuse("%s gives %s a value for %s that does not fit the running node: remove that line", from, n.Name, name)
	case common && e.defaults != "" && path.Dir(from.File) == ".":
		return e.defaults, nil
	}
	return n.File, nil
}

func (e *editor) setKey(k key, wanted []inventory.Node) error {
	common := k.shared && !slices.ContainsFunc(wanted, func(n inventory.Node) bool { return k.of(n) != k.of(wanted[0]) })
	for i, n := range e.has {
		value := k.of(wanted[i])
		if pins := slices.Contains(pinned, k.name) && path.Dir(n.Origin(k.name).File) == "."; value == k.of(n) && !pins {
			continue
		}
		file, err := e.fileFor(n, k.name, common)
		if err != nil {
			return err
		}
		if k.name == "schematicID" && n.Schematic != nil {
			e.set(file, "schematic")
		}
		e.set(file, k.name, strings.Fields(value)...)
	}
	return nil
}

// setReferences names the bundle and the patches. configPatches also ends the patches from above.
func (e *editor) setReferences() error {
	for _, n := range e.has {
		for _, field := range []discovery.Field{
			{Name: "secretsBundle", Values: []string{filepath.Base(e.Files[0].Path)}}, {Name: "configPatches", Values: machineconfig.PatchFolders()},
		} {
			file, err := e.fileFor(n, field.Name, true)
			if err != nil {
				return err
			}
			folder, err := layout.RelativePath(filepath.Join(e.options.Inventory, path.Dir(file)), e.options.Configs)
			if err != nil {
				return err
			}
			for i, value := range field.Values {
				field.Values[i] = filepath.ToSlash(folder) + "/" + value
			}
			e.set(file, field.Name, field.Values...)
		}
	}
	return nil
}

// setAddress writes the address at which the member was read.
func (e *editor) setAddress(n inventory.Node, m *member) (netip.Prefix, error) {
	host := netip.MustParseAddr(m.Host) // readAny has parsed it
	address := netip.PrefixFrom(host, host.BitLen())
	known := slices.Concat(m.platform.Addresses, m.Prefixes)
	if i := slices.IndexFunc(known, func(p netip.Prefix) bool { return p.Addr() == host }); i >= 0 {
		address = known[i]
	} else if bits, ok := inventory.MaskBits(n.Netmask); ok && bits <= host.BitLen() {
		address = netip.PrefixFrom(host, bits)
	} else {
		e.note("%s does not report %s as an address of its own, so its network is not known. Correct the prefix length of its ip.", m.Hostname, host)
	}
	if w, err := n.Network(); err == nil && w.Address.Addr() == host {
		return w.Address, nil
	}
	file, err := e.fileFor(n, "ip", false)
	e.set(file, "ip", address.String())
	return address, err
}

// setIdentity adds the values that the file lacks. Only a serial may be shared, as a chassis has one.
func (e *editor) setIdentity(n inventory.Node, m *member, all []*member) {
	shared := func(has func(identity.Facts) bool) bool {
		return slices.ContainsFunc(all, func(other *member) bool { return other != m && has(other.Facts) })
	}
	if n.Serial == "" && identity.NormalizeSerial(m.Facts.Serial) != "" {
		e.set(n.File, "serial", identity.Text(m.Facts.Serial))
	}
	if uuid := m.Facts.UUID; n.UUID == "" && identity.NormalizeUUID(uuid) != "" && !shared(func(f identity.Facts) bool { return f.UUID == uuid }) {
		e.set(n.File, "uuid", uuid)
	}
	macs := slices.DeleteFunc(slices.Compact(slices.Clone(m.Facts.MACs)), func(mac string) bool {
		return identity.NormalizeMAC(mac) == "" || shared(func(f identity.Facts) bool { return slices.Contains(f.MACs, mac) })
	})
	if len(n.MACs) == 0 && len(macs) > 0 {
		e.set(n.File, "macs", macs...)
	}
	if n.NodeID == "" && m.Facts.NodeID != "" && !n.NamesHardware() {
		e.set(n.File, "nodeID", m.Facts.NodeID)
	}
}

// sharedVIP returns the one virtual IP of all control planes, so that a later one gets it too.
func sharedVIP(members []*member) (vip string) {
	for _, m := range members {
		switch {
		case !m.config.ControlPlane():
		case len(m.VIPs) != 1, vip != "" && vip != m.VIPs[0].String():
			return ""
		default:
			vip = m.VIPs[0].String()
		}
	}
	return vip
}

// joinBMCs gives a member the BMC whose machine is this one and no other (I1).
func (e *editor) joinBMCs(tree *inventory.Tree) {
	joined := map[string]bool{}
	for _, p := range discovery.Join(e.options.BMCs, tree, e.options.BMCFields) {
		switch {
		case p.Status == discovery.Refused, p.Status == discovery.Failed:
			e.note("The BMC %s cannot be read: %v", p.Where(), p.Err)
		case p.Action == discovery.Conflict:
			e.note("The BMC %s is left out: %s", p.Where(), p.Reason)
		case p.Action != "" && e.isMember(p.File):
			joined[p.File] = true
			for _, f := range p.Fields {
				e.set(p.File, f.Name, f.Values...)
			}
		}
	}
	for _, n := range e.has {
		if !joined[n.File] && n.BMC.Address == "" {
			e.note("No BMC was found for %s. `provision inventory discover` can add it later.", n.Name)
		}
	}
}

// load makes the changes from the fields, and returns the inventory with them.
func (e *editor) load() (*inventory.Tree, error) {
	e.changes = nil
	for _, file := range slices.Sorted(maps.Keys(e.fields)) {
		change, err := discovery.SetFields(e.options.Inventory, file, e.fields[file])
		if err != nil {
			return nil, refuse("%w", err)
		}
		e.changes = append(e.changes, change)
	}
	tree, findings, err := discovery.Load(e.options.Inventory, e.changes)
	if e.Findings = findings; err == nil && findings.HasErrors() {
		err = refuse("with the members, the inventory would have the errors above")
	}
	return tree, err
}
