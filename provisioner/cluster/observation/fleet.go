package observation

import (
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// Fleet knows all nodes of the inventory, of every cluster. It combines the files with what BMCs
// reported, and finds the node that a machine is. It is safe for concurrent use.
type Fleet struct {
	mu         sync.Mutex
	nodes      []inventory.Node
	candidates []identity.Candidate
	position   map[string]int // index into nodes and candidates, by cluster/name
	learned    map[string]identity.Facts
	bmcs       map[string]string // the BMC address of each node
	ips        map[string]string // the node with each static address
	// index has all facts, and files only those of the inventory. Each is nil if it must be built again.
	index, files *identity.Index
}

// NewFleet makes the fleet of an inventory. No BMC has reported anything yet.
func NewFleet(nodes []inventory.Node) *Fleet {
	f := &Fleet{}
	f.Replace(nodes)
	return f
}

// Replace replaces the inventory. Reports of a BMC are kept while its node has the same BMC
// address. What a machine without a BMC has shown is kept while its file has the same values.
func (f *Fleet) Replace(nodes []inventory.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	learned, bmcs, before, was := f.learned, f.bmcs, f.candidates, f.position
	f.candidates = make([]identity.Candidate, 0, len(nodes))
	f.position = make(map[string]int, len(nodes))
	f.learned = make(map[string]identity.Facts, len(nodes))
	f.bmcs = make(map[string]string, len(nodes))
	f.nodes, f.ips = nodes, make(map[string]string, len(nodes))
	for _, n := range nodes {
		id := n.ID()
		facts := []identity.Facts{n.Facts()}
		if reported, known := learned[id]; known && bmcs[id] == n.BMC.Address && (bmcs[id] != "" || reflect.DeepEqual(before[was[id]].Facts[0], facts[0])) {
			facts = append(facts, reported)
			f.learned[id] = reported
		}
		f.position[id], f.bmcs[id] = len(f.candidates), n.BMC.Address
		f.candidates = append(f.candidates, identity.Candidate{Name: id, Facts: facts})
		if n.IP != "" {
			f.ips[n.IP] = id
		}
	}
	if !reflect.DeepEqual(before, f.candidates) { // often nothing has changed at the end of a run, and building the index is expensive
		f.index, f.files = nil, nil
	}
}

// Node returns the node with an id, which is cluster/name.
func (f *Fleet) Node(id string) (n inventory.Node, found bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i, found := f.position[id]
	if found {
		n = f.nodes[i]
	}
	return n, found
}

// cluster returns the nodes of a cluster.
func (f *Fleet) cluster(name string) (nodes []inventory.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.nodes {
		if f.nodes[i].Cluster == name {
			nodes = append(nodes, f.nodes[i])
		}
	}
	return nodes
}

// findFirstOf copies only one node of a cluster, because a plan asks for each machine.
func (f *Fleet) findFirstOf(cluster string) (inventory.Node, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for i := range f.nodes {
		if f.nodes[i].Cluster == cluster {
			return f.nodes[i], true
		}
	}

	return inventory.Node{}, false
}

// firstOfEachCluster returns one node for each cluster.
func (f *Fleet) firstOfEachCluster() (nodes []inventory.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()

	seen := map[string]bool{}
	for i := range f.nodes {
		if cluster := f.nodes[i].Cluster; !seen[cluster] {
			seen[cluster] = true
			nodes = append(nodes, f.nodes[i])
		}
	}
	return nodes
}

// ownerOf returns the id of the node with a static address, or "".
func (f *Fleet) ownerOf(ip string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ips[ip]
}

// Learn adds what the BMC of a node reported.
func (f *Fleet) Learn(id string, reported identity.Facts) {
	reported.NodeID = "" // only that of a file counts: one from the state would vouch for a BMC that was added since (I1)
	f.mu.Lock()
	defer f.mu.Unlock()
	i, known := f.position[id]
	if !known {
		return
	}
	inventoryFacts := f.candidates[i].Facts[0]
	f.candidates[i].Facts = []identity.Facts{inventoryFacts, reported}
	f.learned[id] = reported
	if f.index != nil {
		f.index.Replace(i, f.candidates[i])
	}
}

// Reported returns what the BMC of a node reported. It is empty if the BMC was not asked yet.
func (f *Fleet) Reported(id string) identity.Facts {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.learned[id]
}

// Match finds the node that a machine with these facts is.
func (f *Fleet) Match(observed identity.Facts) identity.Verdict {
	verdict := f.indexed().Match(observed)
	if verdict.Outcome != identity.Conflict || observed.UUID == "" || slices.ContainsFunc(verdict.Names, f.declaresSerial) {
		return verdict
	}
	// The boards of a chassis share its serial, which the first one to boot has taught us as its own.
	observed.Serial = ""
	if board := f.indexed().Match(observed); board.Outcome == identity.Match && f.Reported(board.Name).Empty() {
		return board
	}
	return verdict
}

// declaresSerial reports whether a node's file or BMC gives its serial before it boots.
func (f *Fleet) declaresSerial(id string) bool {
	n, _ := f.Node(id)
	return n.Serial != "" || n.BMC.Address != ""
}

// indexed returns the index, and builds it if necessary.
func (f *Fleet) indexed() *identity.Index {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.index == nil {
		f.index = identity.NewIndex(f.candidates)
	}
	return f.index
}

// IsNode reports whether a machine with these facts is the node and no other.
func (f *Fleet) IsNode(n inventory.Node, observed identity.Facts) bool {
	verdict := f.Match(observed)
	return verdict.Outcome == identity.Match && verdict.Name == n.ID()
}

// claimed returns the node whose file has a value of a machine that only one board has, or "". What
// BMCs have reported does not count, because a BMC at the wrong address teaches the wrong values.
func (f *Fleet) claimed(observed identity.Facts) (id, reason string) {
	f.mu.Lock()
	if f.files == nil {
		files := make([]identity.Candidate, 0, len(f.candidates))
		for _, c := range f.candidates {
			files = append(files, identity.Candidate{Name: c.Name, Facts: c.Facts[:1]})
		}
		f.files = identity.NewIndex(files)
	}
	files := f.files
	f.mu.Unlock()
	if verdict := files.Match(observed); verdict.Outcome == identity.Match && verdict.Key.OfOneNode() {
		return verdict.Name, verdict.Reason
	}
	return "", ""
}

// Verify checks that the machine behind a node's BMC is this node and no other (I1). It must match
// only this node in the whole fleet, and must not contradict the inventory.
func (f *Fleet) Verify(n inventory.Node, reported identity.Facts) (identity.Verdict, error) {
	// If the inventory has a serial, the BMC must confirm it. The BMC need not confirm a UUID or a
	// MAC, because many BMCs do not list network cards. But it must not contradict them.
	key, agrees, reason := identity.Compare([]identity.Facts{n.Facts()}, reported)
	mustAgree := key != "" || n.Serial != "" || n.BoardSerial != ""
	if mustAgree && !agrees && !reported.Empty() { // an empty report matches no node below
		return identity.Verdict{}, fmt.Errorf("the BMC at %s is not %s's: %s", n.BMC.Address, n.Name, reason)
	}
	verdict := f.Match(reported)
	owner, reason := verdict.Name, verdict.Reason
	switch {
	case verdict.Outcome == identity.Conflict:
		return verdict, fmt.Errorf("%s cannot be distinguished from others: %s", n.Name, reason)
	case verdict.Outcome != identity.Match:
		return verdict, fmt.Errorf("the BMC at %s reports nothing that identifies its machine (no usable serial, UUID or MAC)", n.BMC.Address)
	case owner == n.ID():
		owner, reason = f.claimed(reported)
	}
	if owner != "" && owner != n.ID() {
		return verdict, fmt.Errorf("the BMC at %s belongs to %s, not to %s: %s", n.BMC.Address, owner, n.Name, reason)
	}
	return verdict, nil
}

// Collisions returns the values that several nodes have, with the strongest key first.
func (f *Fleet) Collisions() []identity.Collision { return f.indexed().Collisions() }

// Own returns the verdict about a machine that shows everything known about a node. It is not known
// for a node without any facts. It is also not known if the node's BMC was not asked yet and could
// tell it apart from nodes with the same serial.
func (f *Fleet) Own(id string) (verdict identity.Verdict, known bool) {
	f.mu.Lock()
	i, known := f.position[id]
	var facts identity.Facts
	var asked bool
	if known {
		facts = f.candidates[i].Facts[0]
		if reported, learned := f.learned[id]; learned {
			facts, asked = reported, true
		}
		asked = asked || f.bmcs[id] == ""
	}
	f.mu.Unlock()
	if !known {
		return identity.Verdict{}, false
	}
	verdict = f.indexed().Match(facts)
	return verdict, asked || !verdict.Open
}
