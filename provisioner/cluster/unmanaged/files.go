package unmanaged

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// file is what ties a node of the inventory to a member.
type file struct {
	node     inventory.Node
	id, name string
	// objectName is the Node that its Talos reports as its own, or "" if it has not answered.
	objectName string
	// formerName is that of its machine in the state, if it was in this cluster.
	formerName string
	addresses  []string
	facts      []identity.Facts
}

// ownFiles returns those of the cluster.
func (s Survey) ownFiles() []file {
	return s.files(func(n inventory.Node) bool { return n.Cluster == s.Cluster })
}

// owners returns those of all clusters.
func (s Survey) owners() []file { return s.files(func(inventory.Node) bool { return true }) }

func (s Survey) files(keep func(inventory.Node) bool) (all []file) {
	observed := make(map[string]*observation.Machine, len(s.Observed))
	for _, m := range s.Observed {
		observed[m.Node.ID()] = m
	}
	for _, n := range s.Files {
		if !keep(n) {
			continue
		}
		f := file{node: n, id: n.ID(), name: n.Name, addresses: []string{n.IP}, facts: []identity.Facts{n.Facts()}}
		if m := observed[f.id]; m != nil && m.RunsConfig() && m.Running.Reached {
			f.objectName, f.addresses, f.facts = m.Running.Kubernetes.Name, append(f.addresses, m.Host), append(f.facts, m.Running.Facts)
		} else if known := s.Known.Find(n, identity.Facts{}); !known.New {
			f.addresses, f.facts = append(f.addresses, known.Address), append(f.facts, known.Facts)
			if known.Cluster == s.Cluster {
				f.formerName = known.Node
			}
		}
		all = append(all, f)
	}
	return all
}

// isCalled holds whatever the machines report, because a command with that name would reach the file's node.
func (f file) isCalled(m Member) bool { return f.name == m.Name || f.name == shortName(m.Name) }

// mayBe is for a node that cannot say which member it is.
func (f file) mayBe(m Member) bool {
	replaced := slices.ContainsFunc(f.facts, func(facts identity.Facts) bool { return otherBoard(facts, m.Facts) })
	return f.hasMachineOf(m) && !replaced
}

// hasMachineOf reports whether the file names the machine or the address of a member.
func (f file) hasMachineOf(m Member) bool {
	return f.formerName == shortName(m.Name) || overlap(f.addresses, m.addresses) ||
		slices.ContainsFunc(f.facts, func(facts identity.Facts) bool { return sameBoard(facts, m.Facts) })
}

func sameBoard(a, b identity.Facts) bool {
	key, agrees, _ := identity.Compare([]identity.Facts{a}, b)
	return agrees && key.OfOneNode()
}

func otherBoard(a, b identity.Facts) bool {
	key, agrees, _ := identity.Compare([]identity.Facts{a}, b)
	return !agrees && key != ""
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(address string) bool { return address != "" && slices.Contains(b, address) })
}

// shortName is a hostname without its domain.
func shortName(name string) string {
	short, _, _ := strings.Cut(name, ".")
	return short
}
