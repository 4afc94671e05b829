package install

import (
	"crypto/subtle"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// activeNodes are the nodes of the runs that have not ended. It is safe for concurrent use.
type activeNodes struct {
	fleet *observation.Fleet

	mu    sync.Mutex
	nodes map[string]*node // by cluster/name
	// switched are those that a power driver may switch.
	switched []*node
	// sources are the nodes by the address that they last used.
	sources map[netip.Addr]*node
	// etcdTurns has a semaphore for each cluster. It lets one control plane leave etcd at a time.
	etcdTurns map[string]*semaphore.Weighted
	// pods has the connection of each cluster's newest run.
	pods map[string]*podsOfRun
}

func newActiveNodes(fleet *observation.Fleet) *activeNodes {
	return &activeNodes{
		fleet: fleet, nodes: map[string]*node{}, sources: map[netip.Addr]*node{},
		etcdTurns: map[string]*semaphore.Weighted{}, pods: map[string]*podsOfRun{},
	}
}

// register makes nodes known to the boot services. If another run works on one of them, it
// registers none.
func (an *activeNodes) register(nodes ...*node) error {
	an.mu.Lock()
	defer an.mu.Unlock()
	for _, n := range nodes {
		if an.nodes[n.ID()] != nil {
			return fmt.Errorf("work on %s: %w", n.ID(), errBusy)
		}
	}
	for _, n := range nodes {
		an.nodes[n.ID()] = n
		if n.hasOutlet {
			an.switched = append(an.switched, n)
		}
	}
	return nil
}

// unregister removes nodes from the boot services. They get no install script any more (I3).
func (an *activeNodes) unregister(nodes []*node) {
	an.mu.Lock()
	defer an.mu.Unlock()
	for _, n := range nodes {
		if an.nodes[n.ID()] == n {
			delete(an.nodes, n.ID())
		}
	}
	an.switched = slices.DeleteFunc(an.switched, func(n *node) bool { return an.nodes[n.ID()] != n })
	for source, n := range an.sources {
		if an.nodes[n.ID()] != n {
			delete(an.sources, source)
		}
	}
}

// list returns all of them, by cluster/name.
func (an *activeNodes) list() map[string]*node {
	an.mu.Lock()
	defer an.mu.Unlock()

	return maps.Clone(an.nodes)
}

// lookup returns a node by its id. It returns nil if no run works on it.
func (an *activeNodes) lookup(id string) *node {
	an.mu.Lock()
	defer an.mu.Unlock()
	return an.nodes[id]
}

func (an *activeNodes) byToken(token string) *node {
	an.mu.Lock()
	defer an.mu.Unlock()
	for _, n := range an.nodes {
		current := n.trace.currentToken()
		if current != "" && subtle.ConstantTimeCompare([]byte(current), []byte(token)) == 1 {
			return n
		}
	}
	return nil
}

// noteAddress notes which node sent a request from an address. Downloads do not name the node, so
// the address identifies it.
func (an *activeNodes) noteAddress(source netip.Addr, n *node) {
	an.mu.Lock()
	defer an.mu.Unlock()
	an.sources[source] = n
}

func (an *activeNodes) bySource(source netip.Addr) *node {
	an.mu.Lock()
	defer an.mu.Unlock()
	return an.sources[source]
}

// byMAC returns the node of a run that a MAC identifies. It is nil if no run works on it.
func (an *activeNodes) byMAC(mac string) *node {
	verdict := an.fleet.Match(identity.Facts{MACs: []string{mac}})
	if verdict.Outcome != identity.Match {
		return nil
	}
	return an.lookup(verdict.Name)
}

// withOutlets returns the nodes of all runs that have a power driver.
func (an *activeNodes) withOutlets() []*node {
	an.mu.Lock()
	defer an.mu.Unlock()
	return slices.Clone(an.switched)
}
