package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// A machine that is on, silent and unknown may be in use. A new rack looks the same, so one such machine
// is tried first, and the others follow once it has shown that it is empty. A mistake then costs one
// reboot and not a cluster (I14). A firewall may hide installed machines beside an empty one, so each
// control plane must pass a trial of its own.

// trialRoles and trialCauses order the machines of a trial. One that may have been found in use is tried
// again before another is disturbed, and one that did not boot comes last.
var (
	trialRoles  = map[observation.Role]int{observation.Worker: -1, observation.ControlPlane: 1}
	trialCauses = map[api.Cause]int{api.CauseKernelNeverCameUp: -1, api.CauseNoDHCP: 1, api.CauseNoScript: 1, api.CauseOverrideNotKept: 1, api.CausePower: 1}
)

// risksUse reports whether a request may switch off a machine that may be in use.
func (r Request) risksUse() bool { return !r.Automatic || r.InstallPoweredOn }

// orderTrial gives each machine of a plan that may be in use its turn.
func orderTrial(nodes []PlanNode, request Request) {
	var doubtful []*PlanNode
	for i, p := range nodes {
		if !p.Manual && !request.AllAtOnce && request.risksUse() && (p.MayBeInUse || p.Action == api.ActionResume && p.record.MayBeInUse && !p.Reinstall) {
			doubtful = append(doubtful, &nodes[i])
		}
	}
	rank := func(p *PlanNode) int {
		if p.Action == api.ActionResume {
			return -100 // it is being tried already
		}
		return 10*trialRoles[p.role] + trialCauses[p.lastCause]
	}
	slices.SortStableFunc(doubtful, func(a, b *PlanNode) int { return cmp.Compare(rank(a), rank(b)) })
	for i, p := range doubtful {
		p.turn, p.First = i+1, i == 0
	}
}

// trial lets the machines of a run that may be in use go one at a time, until one is proven to be empty.
// The zero value has no machines.
type trial struct {
	mu sync.Mutex
	// members are all its nodes, and whether each is a control plane. queue has those that have not ended,
	// and the first one is being tried.
	members map[*node]bool
	queue   []*node
	// passed has the members that need no trial any more.
	passed map[*node]bool
	// stopped says why no other machine is tried. triedControlPlane names the control plane that was.
	stopped, triedControlPlane string
	changed                    chan struct{} // closed and replaced at each change
}

// begin takes the nodes to which the plan has given a turn.
func (t *trial) begin(nodes []*node, planned []PlanNode) {
	t.members, t.passed, t.changed = map[*node]bool{}, map[*node]bool{}, make(chan struct{})
	turns := map[*node]int{}
	for i, p := range planned {
		if p.turn > 0 {
			t.queue, t.members[nodes[i]], turns[nodes[i]] = append(t.queue, nodes[i]), p.role == observation.ControlPlane, p.turn
		}
	}
	slices.SortFunc(t.queue, func(a, b *node) int { return cmp.Compare(turns[a], turns[b]) })
}

// change calls do with the lock if a node belongs to the trial, and wakes those that wait.
func (t *trial) change(n *node, do func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, member := t.members[n]; !member || t.passed[n] {
		return
	}
	do()
	close(t.changed)
	t.changed = make(chan struct{})
}

// pass notes that a machine has shown that it is empty. That frees it and all but the control planes.
func (t *trial) pass(n *node) {
	t.change(n, func() {
		if t.stopped != "" || len(t.queue) == 0 || t.queue[0] != n {
			return
		}
		for member, controlPlane := range t.members {
			t.passed[member] = t.passed[member] || member == n || !controlPlane
		}
		t.queue = slices.DeleteFunc(t.queue, func(other *node) bool { return t.passed[other] })
	})
}

// fail notes why a node was given up. If it had not come far enough to show anything, the next one takes
// its place.
func (t *trial) fail(n *node, f *Failure) {
	t.change(n, func() {
		switch {
		case f.Cause == api.CauseConfigured:
			t.stopped = n.Name + " looked the same, and turned out to be installed"
		case n.mayRunUnseen():
			t.stopped = n.Name + " was the canary, loaded its kernel, and is unreachable"
		case t.members[n] && (touched(n.snapshot()) || n.snapshot().Attempts > 0): // a power-off that failed may have had its effect
			t.triedControlPlane = n.Name
		}
	})
}

// leave takes a node out of the queue when the work on it has ended.
func (t *trial) leave(n *node) {
	t.change(n, func() { t.queue = slices.DeleteFunc(t.queue, func(other *node) bool { return other == n }) })
}

// turnOf returns the node that another must wait for, or a failure if it must be left alone.
func (t *trial) turnOf(n *node) (first *node, changed <-chan struct{}, passed bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	controlPlane, member := t.members[n]
	why := t.stopped
	if why == "" && controlPlane && t.triedControlPlane != "" && t.queue[0] == n {
		why = "the control plane " + t.triedControlPlane + " was already tried and did not boot"
	}
	switch {
	case !member || t.passed[n]:
		return nil, nil, member, nil
	case why != "":
		return nil, nil, false, held(api.CauseInUse, "it is powered on but unreachable, and was not touched: %s", why)
	case t.queue[0] == n:
		return nil, nil, false, nil
	}
	return t.queue[0], t.changed, false, nil
}

// allows reports whether a node may be switched off although it may be in use.
func (t *trial) allows(n *node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, member := t.members[n]
	return n.run.AllAtOnce || member && (t.passed[n] || t.stopped == "" && t.queue[0] == n)
}

// awaitTrial waits until the node is the one that is tried, or another has passed the trial.
func (idn *identification) awaitTrial(ctx context.Context) error {
	n := idn.node

	var told *node
	for {
		first, changed, passed, err := n.run.trial.turnOf(n)
		if passed || n.run.AllAtOnce {
			n.amend(func(r *store.Node) { r.MayBeInUse = false })
		}
		if first == nil {
			return err
		}
		if first != told {
			told = first
			if err := n.tell(fmt.Sprintf("powered on and may be in use; waiting for the canary %s to reach maintenance mode", first.Name)); err != nil {
				return err
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// mayRunUnseen reports whether a machine that may be in use has loaded Talos. If it stays silent, it may
// run its installation where this host cannot reach it, and another attempt would disturb it again.
func (n *node) mayRunUnseen() bool {
	return n.snapshot().MayBeInUse && !n.reinstall && n.mayHaveLoaded()
}
