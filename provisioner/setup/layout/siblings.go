package layout

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// Newcomer is a node that is completed although its machine has never booted.
type Newcomer struct {
	File string
	// Drives is how many disks its BMC lists. Many list none.
	Drives int
	// Notes say what it has got, and what could not be told.
	Notes []string
}

// Completion is what the newcomers of a cluster get.
type Completion struct {
	// Role is "" for that of the defaults, or else worker.
	Role string
	Pool Pool
	Site Site
	// Unchecked means that no run compares the install disk with the machine, so Talos takes any match.
	Unchecked bool
}

// Complete makes new nodes like their siblings. changes have the files of those nodes, which the inventory in dir
// does not have yet. It returns them with the new values.
func (c Completion) Complete(dir, cluster string, changes []discovery.Change, newcomers []*Newcomer) ([]discovery.Change, error) {
	tree, _, err := discovery.Load(dir, changes) // the changes are checked before they are written
	if err != nil {
		return nil, err
	}
	l := New(tree, cluster, nil)
	l.unwritten = changes
	members := l.Where(func(n *Node) bool { return n.IP != "" })
	var nodes []*Node
	var told []*Newcomer
	for _, one := range newcomers {
		for _, n := range l.Where(func(n *Node) bool { return n.File == one.File }) {
			n.setRole(cmp.Or(c.Role, n.Role(), Worker))
			siblings := n.siblings(members, c.Pool.Network)
			if err := n.takeNetwork(siblings, one); err != nil {
				n.Node = n.before
				one.Notes = []string{fmt.Sprintf("not completed: %v; a run takes it to maintenance mode, and then %s completes it", err, advice.ClusterInit.Of(cluster).Inline())}
				continue
			}
			n.takeImage(siblings)
			if err := c.takeDisk(n, siblings, one.Drives); err != nil {
				one.Notes = append(one.Notes, fmt.Sprintf("no install disk: %v; unless a patch selects one, a run takes it to maintenance mode, and then %s proposes one", err, advice.ClusterInit.Of(cluster).Inline()))
			}
			nodes, told = append(nodes, n), append(told, one)
		}
	}
	if err := l.assign(c.Pool, c.Site, nodes); err != nil {
		return nil, err
	}
	if l.RecordedPool() != c.Pool.String() {
		l.recordPool(c.Pool)
	}
	for i, n := range nodes {
		told[i].Notes = slices.Insert(told[i].Notes, 0, "completed: "+n.summary())
	}
	return l.changes(dir, func(*editor) error { return nil })
}

func (n *Node) summary() string {
	parts := []string{n.Role(), n.IP, n.Link()}
	if disk := n.NamedDisk(); disk != "" {
		parts = append(parts, "install disk "+disk)
	}
	return strings.Join(parts, ", ")
}

// siblings returns the members in a network that have the node's role, or else all of that network.
func (n *Node) siblings(members []*Node, network netip.Prefix) []*Node {
	near := slices.DeleteFunc(slices.Clone(members), func(o *Node) bool { return !network.Contains(address(o.IP)) })
	if alike := slices.DeleteFunc(slices.Clone(near), func(o *Node) bool { return o.MachineType() != n.MachineType() }); len(alike) > 0 {
		return alike
	}
	return near
}

// shared returns the value that all of some nodes have.
func shared(nodes []*Node, of func(*Node) string) (value string, agree bool) {
	if len(nodes) == 0 {
		return "", false
	}
	value = of(nodes[0])
	return value, !slices.ContainsFunc(nodes, func(n *Node) bool { return of(n) != value })
}

// takeImage gives the node the version and the schematic that most of its siblings have, unless the defaults name them.
func (n *Node) takeImage(siblings []*Node) {
	n.TalosVersion = cmp.Or(n.TalosVersion, mostCommon(siblings, func(o *Node) string { return o.TalosVersion }))
	n.SchematicID = cmp.Or(n.SchematicID, mostCommon(siblings, func(o *Node) string { return o.SchematicID }))
}

// mostCommon returns the first of the values that most nodes have.
func mostCommon(nodes []*Node, of func(*Node) string) (most string) {
	counts := map[string]int{}
	for _, n := range nodes {
		counts[of(n)]++
	}
	best := 0
	for _, n := range nodes {
		if value := of(n); value != "" && counts[value] > best {
			most, best = value, counts[value]
		}
	}
	return most
}

// inherited are the values of the network that siblings may have in their own files.
var inherited = []struct {
	name string
	in   func(*Node) *string
}{
	{"gateway", func(n *Node) *string { return &n.Gateway }},
	{"vlan", func(n *Node) *string { return &n.VLAN }},
	{"mtu", func(n *Node) *string { return &n.MTU }},
	{"dns0", func(n *Node) *string { return &n.DNS0 }},
	{"dns1", func(n *Node) *string { return &n.DNS1 }},
	{"ntp", func(n *Node) *string { return &n.NTP }},
	{"vip", func(n *Node) *string { return &n.VIP }},
	{"bond.mode", func(n *Node) *string { return &n.Bond.Mode }},
}

// takeNetwork gives the node what its siblings agree on. Where they differ, the defaults count if one of them
// has these too.
func (n *Node) takeNetwork(siblings []*Node, told *Newcomer) error {
	if n.NetworkFrom == inventory.NetworkFromPatches {
		told.Notes = append(told.Notes, "with networkFrom: patches, its hostname and links come from the patches alone")
	}
	if len(siblings) == 0 {
		return nil
	}
	for _, k := range inherited {
		of := func(o *Node) string { return *k.in(o) }
		switch value, agree := shared(siblings, of); {
		case k.name == "vip" && !n.IsControlPlane():
		case agree:
			*k.in(n) = value
		case !slices.ContainsFunc(siblings, func(o *Node) bool { return of(o) == of(n) }):
			return fmt.Errorf("its siblings differ in %s", k.name)
		}
	}
	members, found := n.counterparts(siblings, func(o *Node) []string { return o.Bond.Members })
	switch {
	case found:
		n.Bond.Members = members
	case !slices.ContainsFunc(siblings, func(o *Node) bool { return slices.Equal(o.Bond.Members, n.Bond.Members) }):
		return errors.New("its bond members cannot be inferred from its siblings")
	}
	if nic, found := n.counterparts(siblings, func(o *Node) []string { return strings.Fields(o.Interface) }); found {
		n.Interface = strings.Join(nic, "")
	}
	if n.Interface == "" && len(n.Bond.Members) == 0 && len(n.MACs) != 1 {
		told.Notes = append(told.Notes, "the boot NIC gets its address; `provision cluster init` records which one that is")
	}
	return nil
}

// counterparts returns the NICs of the node that correspond to some of each sibling, if that gives one answer. A
// name is the same on each. A MAC counts by its place among the MACs that the BMC has reported, if both machines have
// as many, and of the same maker. Siblings with other hardware have no say.
func (n *Node) counterparts(siblings []*Node, of func(*Node) []string) (nics []string, found bool) {
	for _, o := range siblings {
		own := make([]string, 0, len(of(o)))
		for _, nic := range of(o) {
			own = append(own, n.counterpart(o, nic))
		}
		switch {
		case slices.Contains(own, ""):
		case found && !slices.Equal(own, nics):
			return nil, false
		default:
			nics, found = own, true
		}
	}
	return nics, found
}

func (n *Node) counterpart(sibling *Node, nic string) string {
	mac := identity.NormalizeMAC(strings.TrimPrefix(nic, "enx"))
	if mac == "" {
		return nic
	}
	const oui = len("00:00:00")
	i := slices.IndexFunc(sibling.MACs, func(m string) bool { return identity.NormalizeMAC(m) == mac })
	if i < 0 || len(n.MACs) != len(sibling.MACs) || !strings.HasPrefix(identity.NormalizeMAC(n.MACs[i]), mac[:oui]) {
		return ""
	}
	return identity.NormalizeMAC(n.MACs[i])
}

// takeDisk names the install disk as the siblings do. A model is safest, because a run refuses it unless exactly
// one disk has it. A name that Linux gives, such as /dev/sda, may be any of several.
func (c Completion) takeDisk(n *Node, siblings []*Node, drives int) error {
	if n.NamesDisk() {
		return nil
	}
	modelled := slices.DeleteFunc(slices.Clone(siblings), func(o *Node) bool { return o.InstallDiskModel == "" })
	model, sameModel := shared(modelled, func(o *Node) string { return o.InstallDiskModel })
	path, samePath := shared(siblings, func(o *Node) string { return o.InstallDisk })
	bySlot := strings.HasPrefix(path, "/dev/disk/by-path/")
	switch {
	case samePath && machineconfig.IsMirror(path) && !c.Unchecked: // a patch selects its disks
		n.InstallDisk = path
	case sameModel && !c.Unchecked:
		n.InstallDiskModel = model
	case sameModel:
		return errors.New("with talos.delivery: url, nothing checks that only one disk has the model of its siblings")
	case !samePath || path == "" || strings.HasPrefix(path, "/dev/disk/") && !bySlot:
		return errors.New("its siblings share neither a model nor a path")
	case drives > 1 && !bySlot:
		return fmt.Errorf("its BMC lists %d disks, and %s of its siblings may be any of them", drives, path)
	default:
		n.InstallDisk = path
	}
	return nil
}

// Link describes what carries the node's address.
func (n *Node) Link() string {
	link := cmp.Or(n.Interface, "boot NIC")
	if len(n.Bond.Members) > 0 {
		link = "bond of " + strings.Join(n.Bond.Members, " ")
	}
	if n.VLAN != "" {
		link += ", VLAN " + n.VLAN
	}
	return link
}

// NamedDisk returns the install disk as the inventory has it, or "".
func (n *Node) NamedDisk() string {
	if n.InstallDisk == "" && n.InstallDiskModel != "" {
		return fmt.Sprintf("of the model %q", n.InstallDiskModel)
	}
	return n.InstallDisk
}
