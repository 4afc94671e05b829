// Package machines tracks the known machine behind each node of the inventory, with its holds and its boots. A node is only
// a name, and the protection of a machine follows the machine (I11).
package machines

import (
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Known has the machines and the holds of a state at one moment.
type Known struct {
	all    []store.Machine
	index  *identity.Index
	byBMC  map[string]int // by inventory.BMC.Key
	byName map[string]int // by cluster/name, for machines without a known BMC
	// byTrace has the machines by their last name and their last address, for nodes without a BMC.
	byTrace   map[string][]int
	holds     []store.Hold
	stale     []record.StaleMember
	outlets   []store.Outlet
	fallbacks []record.Fallback
}

// Load reads the machines of a state. Without a state, there are none.
func Load(s *store.Store) (*Known, error) {
	if s == nil {
		return New(nil, nil), nil
	}
	all, err := s.Machines()
	if err != nil {
		return nil, err
	}
	holds, err := s.Holds()
	if err != nil {
		return nil, err
	}
	clusters, err := s.Clusters()
	if err != nil {
		return nil, err
	}
	outlets, err := s.Outlets()
	if err != nil {
		return nil, err
	}
	fallbacks, err := loadFallbacks(s)
	return New(all, holds).WithStale(record.AllStale(clusters)).WithOutlets(outlets).WithFallbacks(fallbacks), err
}

// New indexes the machines and the holds of a state.
func New(all []store.Machine, holds []store.Hold) *Known {
	k := &Known{all: all, holds: holds, byBMC: make(map[string]int, len(all)), byName: map[string]int{}, byTrace: map[string][]int{}}
	candidates := make([]identity.Candidate, 0, len(all))
	for i, m := range all {
		candidates = append(candidates, identity.Candidate{Name: m.ID, Facts: []identity.Facts{m.Facts}})
		for _, trace := range []string{m.NodeID(), m.Address} {
			if trace != "" {
				k.byTrace[trace] = append(k.byTrace[trace], i)
			}
		}
		if m.BMC == "" {
			k.byName[m.NodeID()] = i
		} else if other, taken := k.byBMC[m.BMC]; !taken || lastAtBMC(m).After(lastAtBMC(all[other])) {
			k.byBMC[m.BMC] = i
		}
	}
	k.index = identity.NewIndex(candidates)
	return k
}

// lastAtBMC returns when a job has last worked on a machine behind its BMC.
func lastAtBMC(m store.Machine) time.Time {
	if m.Removed.After(m.Seen) {
		return m.Removed
	}
	return m.Seen
}

// Found is the machine behind a node.
type Found struct {
	store.Machine
	// New means that the state does not know the machine.
	New bool
	// Maybe are known machines that it could be. It has their protection as well until a person
	// decides.
	Maybe []store.Machine
	// Hold is the hold that applies to the machine, or nil.
	Hold *store.Hold
	// Stale is nil unless the machine may have etcd data from before a restore.
	Stale *record.StaleMember
	// Fallback is nil unless the machine has installed an upgrade of Talos that was never confirmed.
	Fallback *record.Fallback
	// Outlet is nil unless an outlet has been shown to feed the machine.
	Outlet *store.Outlet
	// OutletOwner is nil unless the outlet that the node names has been shown to feed another machine.
	OutletOwner *Found

	node       inventory.Node
	lookalikes []store.Machine // only of a new machine
}

// Find returns the machine behind a node. reported are the values of its BMC. Without them, the
// values of the inventory are used. The machine is recognised by its board serial, UUID, MAC or node ID.
// Otherwise it is the one that was behind the BMC address, if no value contradicts this.
// docs/concepts.md has a table of the results if the evidence disagrees.
func (k *Known) Find(n inventory.Node, reported identity.Facts) Found {
	proven, alike := k.compare(n, reported)
	place, placed := k.at(n)
	var it, maybe, lookalikes []int
	switch {
	case placed && slices.Contains(proven, place):
		it, maybe = []int{place}, proven
	case len(proven) > 0:
		it, maybe = proven[:1], proven
	case placed && (slices.Contains(alike, place) || k.nothingToCompare(place, n, reported)):
		it = []int{place}
	case placed && !k.all[place].Removed.IsZero(): // the replacement of a server that has left its cluster
	case placed: // another machine, or another board in the same one
		maybe = []int{place}
	default:
		lookalikes = k.lookalikes(n, alike)
		// The boards of one chassis share its serial. A board that was worked on has more known
		// values, so its neighbours are not confused with it.
		maybe = slices.DeleteFunc(alike, func(i int) bool { return k.all[i].ConfiguredBy == "" && k.all[i].LastPowerOn.IsZero() })
		maybe = slices.DeleteFunc(append(maybe, k.traces(n, reported)...), func(i int) bool { return isNeighbour(n, k.all[i]) })
		if len(maybe) == 0 {
			it = k.renamed(n, lookalikes)
		}
	}
	f := Found{node: n, New: it == nil}
	if f.New {
		f.Machine = store.Machine{ID: rand.Text(), Cluster: n.Cluster, Node: n.Name, BMC: n.BMC.Key(), IP: n.IP, Facts: shown(n, reported)}
	} else {
		f.Machine = k.all[it[0]]
	}
	k.setCandidates(&f, maybe, lookalikes)
	f.Hold, f.Stale, f.Outlet = f.heldBy(k.holds), f.staleAmong(k.stale), f.OutletAmong(k.outlets)
	f.Fallback = f.fallbackAmong(k.fallbacks)
	f.OutletOwner = k.findOutletOwner(f)
	return f
}

// compare returns the machines with a matching value that only one board has, and those that only
// share a serial, as the boards of a chassis do.
func (k *Known) compare(n inventory.Node, reported identity.Facts) (proven, alike []int) {
	for _, i := range k.index.Sharing(shown(n, reported)) {
		expected, observed := k.all[i].Facts, reported
		if reported.Empty() { // a serial in the inventory may be any serial of the machine
			expected, observed = n.Facts(), k.all[i].Facts
		}
		key, agrees, _ := identity.Compare([]identity.Facts{expected}, observed)
		switch {
		case !agrees:
		case key.OfOneNode():
			proven = append(proven, i)
		default:
			alike = append(alike, i)
		}
	}
	return proven, alike
}

// at returns the machine that was behind the node's BMC address. If its address is not known, it
// returns the one with the node's name.
func (k *Known) at(n inventory.Node) (int, bool) {
	if i, found := k.byBMC[n.BMC.Key()]; found {
		return i, true
	}
	i, found := k.byName[n.ID()]
	return i, found
}

// traces returns the machines that had the name or the ip of a node without a BMC, unless a value or
// an address shows that they are others. Its bmc.address may have been deleted, and with it all that tied the
// file to its machine.
func (k *Known) traces(n inventory.Node, reported identity.Facts) []int {
	if n.BMC.Key() != "" {
		return nil
	}
	return slices.DeleteFunc(slices.Concat(k.byTrace[n.ID()], k.byTrace[n.IP]), func(i int) bool {
		key, agrees, _ := identity.Compare([]identity.Facts{shown(n, reported)}, k.all[i].Facts)
		return !agrees && (key != "" || installedElsewhere(n, k.all[i]))
	})
}

// isNeighbour reports whether a node without a BMC is another board than a machine with which it shares at most a
// serial. Other cards alone do not show this, because a BMC may list only some. Neither does another address alone.
func isNeighbour(n inventory.Node, m store.Machine) bool {
	otherCards := len(n.MACs) > 0 && len(m.Facts.MACs) > 0
	return n.BMC.Key() == "" && otherCards && installedElsewhere(n, m)
}

func installedElsewhere(n inventory.Node, m store.Machine) bool {
	return n.IP != "" && m.Address != "" && m.Address != n.IP
}

func (k *Known) nothingToCompare(i int, n inventory.Node, reported identity.Facts) bool {
	return k.all[i].Facts.Empty() || shown(n, reported).Empty()
}

func shown(n inventory.Node, reported identity.Facts) identity.Facts {
	if reported.Empty() {
		return n.Facts()
	}
	return reported
}

// Named returns the nodes of a cluster whose machines had some names before, given as cluster/name.
// If no machine had a name, the node with that name counts.
func (k *Known) Named(nodes []inventory.Node, cluster string, names []string) map[string]inventory.Node {
	found := map[string]inventory.Node{}
	var unknown []inventory.Node
	for _, n := range nodes {
		if n.Cluster != cluster {
			continue
		}
		if f := k.Find(n, identity.Facts{}); f.New {
			unknown = append(unknown, n)
		} else if slices.Contains(names, f.NodeID()) {
			found[f.NodeID()] = n
		}
	}
	for _, n := range unknown {
		if _, taken := found[n.ID()]; !taken && slices.Contains(names, n.ID()) {
			found[n.ID()] = n
		}
	}
	return found
}

// Was returns the previous name of the machine as cluster/name, or "" if it has not changed.
func (f Found) Was() string {
	if f.New || f.NodeID() == f.node.ID() {
		return ""
	}
	return f.NodeID()
}

// Installed returns the run that installed this machine, or one that it may be, or "" (I2).
func (f Found) Installed() string {
	for _, m := range f.all() {
		if m.ConfiguredBy != "" {
			return m.ConfiguredBy
		}
	}
	return ""
}

// HasBeenInstalled reports whether this machine, or one that it may be, has ever had a config.
func (f Found) HasBeenInstalled() bool {
	return slices.ContainsFunc(f.all(), func(m store.Machine) bool { return m.WasInstalled || m.ConfiguredBy != "" })
}

// InstalledInCluster reports whether this very machine is known to have had a config of the node's cluster, and was not removed since.
func (f Found) InstalledInCluster() bool {
	return f.ConfiguredBy != "" && f.Cluster == f.node.Cluster && f.Removed.IsZero()
}

// PoweredOn is when this program last powered on this machine, or one that it may be (I7).
func (f Found) PoweredOn() time.Time {
	var last time.Time
	for _, m := range f.all() {
		if m.LastPowerOn.After(last) {
			last = m.LastPowerOn
		}
	}
	return last
}

// Doubt says why it is not certain which machine it is, or returns "".
func (f Found) Doubt() string {
	switch {
	case len(f.Maybe) == 0:
		return ""
	case f.New && f.BMC == "":
		return fmt.Sprintf("it may be the machine that was %s (%s)", f.Maybe[0].NodeID(), describe(f.Maybe[0].Facts))
	case f.New:
		return fmt.Sprintf("its BMC previously reported another machine, %s (%s): either the machine or its mainboard was replaced", f.Maybe[0].NodeID(), describe(f.Maybe[0].Facts))
	}
	return fmt.Sprintf("it reports identifiers of both %s and %s", f.NodeID(), f.Maybe[0].NodeID())
}

func describe(f identity.Facts) string {
	for _, fact := range []struct{ what, value string }{{"board serial", f.BoardSerial}, {"serial", f.Serial}, {"UUID", f.UUID}, {"node ID", f.NodeID}} {
		if fact.value != "" {
			return fact.what + " " + fact.value
		}
	}
	return "no other details known"
}

func (f Found) all() []store.Machine { return append([]store.Machine{f.Machine}, f.Maybe...) }

// Adopt returns the record of the machine for a run, with the current values of the inventory and
// its BMC. It takes over the protection of the machines that it may be.
func (f Found) Adopt(reported identity.Facts, now time.Time) store.Machine {
	m := f.Machine
	m.Cluster, m.Node, m.BMC, m.Facts, m.Seen = f.node.Cluster, f.node.Name, f.node.BMC.Key(), shown(f.node, reported), now.UTC()
	m.IP, m.ConfiguredBy, m.LastPowerOn = f.node.IP, f.Installed(), f.PoweredOn()
	m.WasInstalled = slices.ContainsFunc(f.all(), func(m store.Machine) bool { return m.WasInstalled })
	m.Left = nil // it gets its own record
	m.Removed = time.Time{}
	return m
}

// Record returns what the last run stored about the machine, with the present name of its node. It is
// empty if there is nothing, or no state.
func (f Found) Record(s *store.Store) (store.Node, error) {
	if s == nil || f.New {
		return store.Node{}, nil
	}
	record, found, err := s.Node(f.Cluster, f.Node)
	switch {
	case err != nil:
		return store.Node{}, err
	case found && (record.Machine == "" || record.Machine == f.ID):
	case f.Left != nil: // another machine has that name now
		record = *f.Left
	default:
		return store.Node{}, nil
	}
	record.Cluster, record.Name, record.Machine = f.node.Cluster, f.node.Name, f.ID
	return record, nil
}

// Empty reports whether no run has worked on any machine, or met an installation.
func (k *Known) Empty() bool {
	return !slices.ContainsFunc(k.all, func(m store.Machine) bool { return m.ConfiguredBy != "" || !m.Seen.IsZero() })
}

// Displaced returns the machine of a record if it is another one than by. The record is kept in
// Left, because the record of by will replace it.
func (k *Known) Displaced(record store.Node, by string) (store.Machine, bool) {
	if record.Machine == "" || record.Machine == by {
		return store.Machine{}, false // usually this is so, and no search is needed
	}
	i := slices.IndexFunc(k.all, func(m store.Machine) bool { return m.ID == record.Machine })
	if i < 0 {
		return store.Machine{}, false
	}
	m := k.all[i]
	m.Left = &record
	return m, true
}

// At finds the machine behind a node with the values of the inventory only.
func At(s *store.Store, n inventory.Node) (Found, error) {
	known, err := Load(s)
	if err != nil {
		return Found{}, err
	}
	return known.Find(n, identity.Facts{}), nil
}

// NotePowerOn stores that this program powers on the machine. reported are the values of its BMC, if it
// has answered. They tell it from the other boards of its chassis. The minimum time until the next power
// cycle depends on it (I7).
func (f Found) NotePowerOn(s *store.Store, reported identity.Facts, at time.Time) error {
	if f.LastPowerOn = at.UTC(); !reported.Empty() {
		f.Facts = reported
	}
	return s.SaveMachines(f.Machine)
}
