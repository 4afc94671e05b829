package rollout

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// A config change that restarts nothing and leaves the network alone takes no node out of service. After one worker has kept
// it, the others get it in waves that double.

// quarter is the largest wave, unless MaxUnavailable is set.
var quarter = lifecycle.Share{Percent: 25}

// waveSize returns how many workers try a change together when some have kept it.
func (o Options) waveSize(kept, workers int) int {
	limit := o.MaxUnavailable
	if limit == (lifecycle.Share{}) {
		limit = quarter
	}
	return min(kept+1, limit.Of(workers))
}

// inWaves reports whether all workers that a plan changes get a quick change.
func (p Plan) inWaves() bool {
	return p.Software.kind().Configures && !slices.ContainsFunc(p.with(ActionUpgrade), func(n PlanNode) bool { return n.Role == Worker && !n.machine.Drift.Quick })
}

// batchSize returns the size of a batch, by the number of workers before it.
func (o Options) batchSize(plan Plan) func(before int) int {
	workers := plan.Workers()
	if plan.inWaves() {
		return func(before int) int { return o.waveSize(before, workers) }
	}
	return func(int) int { return o.MaxUnavailable.Of(workers) }
}

// errWave is why a healthy node is rolled back.
var errWave = errors.New("another node of its wave was not healthy")

// wave lets the trials of several nodes end alike. A nil wave is a node that is alone. It is safe for concurrent use.
type wave struct {
	mu sync.Mutex
	// passed has the nodes that take part, and whether each was healthy at its last look.
	passed map[string]bool
	// confirmed is final, and so is a failure.
	confirmed bool
	failure   error
}

// newWave returns nil unless several tasks form a wave.
func newWave(tasks []Task) *wave {
	if len(tasks) < 2 || tasks[0].wave == 0 {
		return nil
	}
	w := &wave{passed: map[string]bool{}}
	for _, t := range tasks {
		w.passed[t.Record.Node] = false
	}
	return w
}

// report notes whether a node has passed its probation, and returns the decision so far.
func (w *wave) report(node string, passed bool) (confirmed bool, failure error) {
	if w == nil {
		return passed, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.passed[node] = passed
	all := true
	for _, passed := range w.passed {
		all = all && passed
	}
	w.confirmed = w.confirmed || all && w.failure == nil
	return w.confirmed && passed, w.failure
}

// leave takes a node out. If it has failed before the wave was confirmed, the others are rolled back too.
func (w *wave) leave(node string, failed bool) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if delete(w.passed, node); failed && !w.confirmed && w.failure == nil {
		w.failure = fmt.Errorf("%w: %s", errWave, node)
	}
}

// survivors counts the nodes that have kept each change. It is safe for concurrent use.
type survivors struct {
	mu     sync.Mutex
	counts map[string]int
}

// add returns the new count.
func (s *survivors) add(change string, nodes int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[change] += nodes
	return s.counts[change]
}
