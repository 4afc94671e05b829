package daemon

import (
	"context"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/pace"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// paceInterval is the time between two writes of the pace of machines.
const paceInterval = 15 * time.Second

// learnPace stores how long machines stay in their states, until ctx ends.
func (ev *eventLog) learnPace(ctx context.Context) error {
	for clock.Sleep(ctx, paceInterval) == nil {
		ev.savePace()
	}
	return nil
}

func (ev *eventLog) savePace() {
	if err := ev.pace.Save(ev.opts.Store); err != nil {
		ev.opts.Log.Warn("state durations could not be stored", "error", err)
	}
}

// addUsual adds to each node that is worked on how long its state usually takes.
func (ev *eventLog) addUsual(nodes []store.Node) ([]store.Node, error) {
	var usual pace.Usual
	for i, n := range nodes {
		if !ev.jobs.worksOn(n) {
			continue
		}
		if usual == nil {
			var err error
			if usual, err = pace.Load(ev.opts.Store); err != nil {
				return nil, err
			}
		}
		nodes[i].Usual = usual.Of(n, time.Now())
	}
	return nodes, nil
}

// worksOn reports whether a run or an upgrade of this daemon still works on a node. Only such a node can
// be late.
func (t *jobTable) worksOn(n store.Node) bool {
	j := t.findJob(n.Run)
	state := lifecycle.State(n.State)
	if j == nil || !j.active() || j.past.Cluster != n.Cluster {
		return false
	}
	if op, ok := j.op.(*installOp); ok {
		goal, planned := op.goals[n.Name]
		return planned && !install.Ended(n, goal)
	}
	return is[*rolloutOp](j) && !state.GivenUp() && state != lifecycle.Upgraded
}
