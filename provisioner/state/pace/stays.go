package pace

import (
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Stays measures from events how long nodes stay in their states. The zero value is ready for use. It is
// safe for concurrent use.
type Stays struct {
	mu    sync.Mutex
	nodes map[string]stay // by cluster/name
}

// stay is the current state of a node. It exists only if this process saw the node enter the state.
// Otherwise the duration after a restart would be wrong.
type stay struct {
	run, state string
	since      time.Time
}

// Event takes note of an event. If the event ends a stay, known is true, and took is its length.
func (s *Stays) Event(e store.Event) (took time.Duration, known bool) {
	id := e.Cluster + "/" + e.Node
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.nodes[id]
	begins := e.State == string(lifecycle.Pending) && before.run != e.Run
	if e.State == e.Previous && !begins {
		return 0, false // the state is the same
	}
	if s.nodes == nil {
		s.nodes = map[string]stay{}
	}
	if lifecycle.State(e.State).GivenUp() {
		delete(s.nodes, id)
	} else {
		s.nodes[id] = stay{run: e.Run, state: e.State, since: e.Time}
	}
	known = e.State != e.Previous && before.run == e.Run && before.state == e.Previous && !before.since.IsZero() && !e.Time.Before(before.since)
	return e.Time.Sub(before.since), known
}

// Forget discards the current stays of a cluster. An empty cluster means all clusters.
func (s *Stays) Forget(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.nodes {
		if cluster == "" || strings.HasPrefix(id, cluster+"/") {
			delete(s.nodes, id)
		}
	}
}
