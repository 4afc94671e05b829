package daemon

import (
	"context"
	"time"

	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/pace"
	"github.com/talos-provision/provision/provisioner/store"
)

// paceInterval is the time between two writes of the pace of machines.
const paceInterval = 15 * time.Second

// learnPace stores how long machines stay in their states, until ctx ends.
func (d *Daemon) learnPace(ctx context.Context) error {
	for clock.Sleep(ctx, paceInterval) == nil {
		d.savePace()
	}
	return nil
}

func (d *Daemon) savePace() {
	if err := d.pace.Save(d.opts.Store); err != nil {
		d.opts.Log.Warn("state durations could not be stored", "error", err)
	}
}

// addUsual adds to each node that is worked on how long its state usually takes.
func (d *Daemon) addUsual(nodes []store.Node) ([]store.Node, error) {
	var usual pace.Usual
	for i, n := range nodes {
		if !d.worksOn(n) {
			continue
		}
		if usual == nil {
			var err error
			if usual, err = pace.Load(d.opts.Store); err != nil {
				return nil, err
			}
		}
		nodes[i].Usual = usual.Of(n, time.Now())
	}
	return nodes, nil
}

// worksOn reports whether a run or an upgrade of this daemon still works on a node. Only such a node can
// be late.
func (d *Daemon) worksOn(n store.Node) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	j, state := d.jobs[n.Run], lifecycle.State(n.State)
	if j == nil || !j.active() || j.past.Cluster != n.Cluster {
		return false
	}
	if op, ok := j.op.(*installOp); ok {
		goal, planned := op.goals[n.Name]
		return planned && !install.Ended(n, goal)
	}
	return is[*rolloutOp](j) && !state.GivenUp() && state != lifecycle.Upgraded
}
