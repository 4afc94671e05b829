package adopt

import (
	"maps"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// editor collects the fields to set in the files of the inventory.
type editor struct {
	*Plan
	// has are the members' nodes with the values that they have or would inherit.
	has []inventory.Node
	// defaults is the cluster's file of defaults, or "" if it would reach other nodes too.
	defaults string
	fields   map[string][]discovery.Field
}

// prepare gives each member its file, address and identity. It returns the members with the values that templates
// are going to see, which may come from files that exist.
func (e *editor) prepare(members []*member) ([]derive.RunningNode, error) {
	if err := e.findFiles(members); err != nil {
		return nil, err
	}
	e.shareNetmask(members)
	for i, m := range members {
		if err := e.setAddress(e.has[i], m); err != nil {
			return nil, err
		}
		e.setIdentity(e.has[i], m, members)
		if e.has[i].Install && e.has[i].Origin("install").File == e.has[i].File {
			e.note("%s gets install: false, so that no run installs it while it is unreachable.", m.Hostname)
		}
		e.set(e.has[i].File, "install", "false")
	}
	patches := e.options.patches()
	for _, folder := range derive.PatchFolders() {
		patches = append(patches, e.options.Configs+"/"+folder)
	}
	if err := e.setReference("configPatches", patches...); err != nil {
		return nil, err
	}
	tree, _, err := e.apply() // it is not complete yet
	if err != nil {
		return nil, err
	}
	running, vip := make([]derive.RunningNode, 0, len(members)), sharedVIP(members)
	for i, n := range e.membersIn(tree) {
		m := members[i]
		n.TalosVersion, n.KubernetesVersion, n.SchematicID, n.SecureBoot = m.Version, m.kubernetes, m.Schematic, m.secureBoot
		n.Arch, n.VIP, n.NodeID, n.Talosconfig = m.platform.Arch, vip, m.Facts.NodeID, ""
		running = append(running, derive.RunningNode{Config: m.config, Node: e.withRegistry(withBoot(n, m), m)})
	}
	return running, nil
}

// describe makes the changes of the inventory, and returns the members as it would then have them.
func (e *editor) describe(derived derive.Derivation) ([]inventory.Node, error) {
	wanted := make([]inventory.Node, 0, len(derived.Nodes))
	for _, r := range derived.Nodes {
		wanted = append(wanted, r.Node)
	}
	bundle := e.options.Secrets
	if bundle == "" {
		bundle = e.Files[0].Path
	}
	if err := e.setReference("secretsBundle", bundle); err != nil {
		return nil, err
	}
	for _, k := range keys {
		if err := e.setKey(k, wanted, derived.SharesNetwork); err != nil {
			return nil, err
		}
	}
	tree, err := e.load()
	if err != nil && e.dropUnbootable() {
		tree, err = e.load()
	}
	if err == nil && len(e.options.BMCs) > 0 {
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
				return refuse("%s describes a different machine than the running %s: %s; fix or remove the file", other.File, m.Hostname, why)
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
			e.note("The directory %s contains more than the members (%s), so each member has all of its values in its own file.", name, n.File)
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
		return "", refuse("%s gives %s a value for %s that does not match the running node: remove that line", from, n.Name, name)
	case common && e.defaults != "" && path.Dir(from.File) == ".":
		return e.defaults, nil
	case common && name == "talosVersion" && from.File == e.defaults: // init and discover write it without asking the nodes
		return e.defaults, nil
	}
	return n.File, nil
}

// setReference names the bundle or the patches. configPatches also ends the patches from above.
func (e *editor) setReference(name string, paths ...string) error {
	for _, n := range e.has {
		file, err := e.fileFor(n, name, true)
		if err != nil {
			return err
		}
		values := make([]string, 0, len(paths))
		for _, p := range paths {
			relative, err := layout.RelativePath(filepath.Join(e.options.Inventory, path.Dir(file)), p)
			if err != nil {
				return err
			}
			if relative = filepath.ToSlash(relative); strings.HasSuffix(p, "/") {
				relative += "/"
			}
			values = append(values, relative)
		}
		e.set(file, name, values...)
	}
	return nil
}

// address returns the address at which the member was read, with the length of its network if that is known.
func (m *member) address() (_ netip.Prefix, known bool) {
	host := netip.MustParseAddr(m.Host) // readAny has parsed it
	all := slices.Concat(m.platform.Addresses, m.Prefixes)
	if i := slices.IndexFunc(all, func(p netip.Prefix) bool { return p.Addr() == host }); i >= 0 {
		return all[i], true
	}
	return netip.PrefixFrom(host, host.BitLen()), false
}

func (e *editor) setAddress(n inventory.Node, m *member) error {
	address, known := m.address()
	if bits, ok := inventory.MaskBits(n.Netmask); !known && ok && bits <= address.Bits() {
		address = netip.PrefixFrom(address.Addr(), bits)
	} else if !known {
		e.note("%s does not report %s as one of its addresses, so its subnet is unknown. Fix the prefix length of its ip.", m.Hostname, m.Host)
	}
	if w, err := n.Network(); err == nil && w.Address.Addr() == address.Addr() {
		return nil
	}
	file, err := e.fileFor(n, "ip", false)
	e.set(file, "ip", address.String())
	return err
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
			e.note("The BMC %s is skipped: %s", p.Where(), p.Reason)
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

// apply makes the changes from the fields, and returns the inventory with them.
func (e *editor) apply() (*inventory.Tree, inventory.Findings, error) {
	e.changes = nil
	for _, file := range slices.Sorted(maps.Keys(e.fields)) {
		change, err := discovery.SetFields(e.options.Inventory, file, e.fields[file])
		if err != nil {
			return nil, nil, refuse("%w", err)
		}
		e.changes = append(e.changes, change)
	}
	return discovery.Load(e.options.Inventory, e.changes)
}

// load is apply for an inventory that must have no errors.
func (e *editor) load() (*inventory.Tree, error) {
	tree, findings, err := e.apply()
	if e.Findings = findings; err == nil && findings.HasErrors() {
		err = refuse("with the members, the inventory would have the errors above")
	}
	return tree, err
}
