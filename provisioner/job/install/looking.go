package install

import (
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory"
)

// SlowBMC is how long a BMC may take to answer before waiting people are told.
const SlowBMC = 2 * time.Second

// Looking is the progress of a plan while its nodes are asked. It is safe for concurrent use, and
// its zero value is ready.
type Looking struct {
	mu          sync.Mutex
	total, done int
	asked       map[string]time.Time // when each BMC that has not answered was asked, by the name of its node
}

// Now returns how many of the nodes have been asked. slow are the nodes whose BMC has taken longer
// than patience so far, with the slowest first.
func (l *Looking) Now(patience time.Duration) (done, total int, slow []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, since := range l.asked {
		if time.Since(since) >= patience {
			slow = append(slow, name)
		}
	}
	slices.SortFunc(slow, func(a, b string) int { return l.asked[a].Compare(l.asked[b]) })
	return l.done, l.total, slow
}

func (l *Looking) begin(total int) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total, l.done, l.asked = total, 0, map[string]time.Time{}
}

func (l *Looking) nodeDone() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.done++
}

// asking notes that the BMC of a node is being asked, until answered is called.
func (l *Looking) asking(n inventory.Node) (answered func()) {
	if l == nil {
		return func() {}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.asked[n.Name] = time.Now()
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.asked, n.Name)
	}
}
