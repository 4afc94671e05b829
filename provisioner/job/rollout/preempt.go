package rollout

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// A config change preempts a stopped rollout of another kind, because a config may be what has stopped it (I24). The store has
// one run for each cluster, so the change keeps the stopped run, and puts it back when it ends.

// OtherRun is a run with its records, while another one has its place in the store.
type OtherRun struct {
	Run     Run      `json:"run"`
	Records []Record `json:"records,omitempty"`
}

// preempted returns the stopped run that this one has gone before, or nil.
func (r Run) preempted() *OtherRun {
	if r.Other == nil || !r.Other.Run.Finished.IsZero() {
		return nil
	}
	return r.Other
}

// preempt returns an unfinished run with its records if this rollout may go before it, and otherwise nil.
func (r *Runner) preempt(ctx context.Context, stopped Run) (*OtherRun, error) {
	isConfigChange := r.o.Software.kind().Configures && r.o.Rotation == nil
	if !isConfigChange || r.o.Continue || r.o.NoPreemption || stopped.Software == r.o.Software {
		return nil, nil
	}

	records, err := r.o.Store.Records(ctx, r.o.Cluster, stopped.ID)
	if err != nil {
		return nil, err
	}
	if r.requireSettled(ctx, stopped, records) != nil {
		return nil, ctx.Err()
	}

	r.former = slices.DeleteFunc(slices.Clone(records), func(n Record) bool { return !n.hasFailedAfterChange() })
	if earlier := stopped.Other; earlier != nil { // this change may take back the last attempt at a cure
		r.former = slices.Concat(slices.DeleteFunc(slices.Clone(earlier.Records), func(n Record) bool { return !n.isOpen() }), r.former)
	}

	stopped.Other = nil
	return &OtherRun{Run: stopped, Records: records}, nil
}

// hasFailedAfterChange reports whether a node has failed in a turn that has no more to do than to verify it.
func (r Record) hasFailedAfterChange() bool {
	return r.State == lifecycle.Failed && r.onlyAwaitsHealth()
}

func (r Record) onlyAwaitsHealth() bool {
	state := r.State
	if state == lifecycle.Failed {
		state = r.FailedIn
		if resume := remedies[r.Verdict].resume; resume != "" {
			state = resume
		}
	}
	return state == lifecycle.Verifying || state == lifecycle.Uncordoned
}

// curesPreemptedTurn reports whether a node with another config has failed in the stopped rollout, and still shows why.
func (r *Runner) curesPreemptedTurn(s Survey, m Machine) bool {
	last := r.lastRecord(m)
	return r.isPreempted(last) && (s.ails(m) || m.unconverged() || last.failedAfterUncordon())
}

func (r *Runner) isPreempted(n Record) bool { return r.preempts != nil && n.Run == r.preempts.Run.ID }

// storeRun saves a run. One that has ended gives its place back to the run that it has preempted.
func (r *Runner) storeRun(ctx context.Context, run Run) error {
	stopped := run.preempted()
	if stopped == nil || run.Finished.IsZero() {
		return r.o.Store.SaveRun(ctx, run)
	}

	records, err := r.o.Store.Records(ctx, r.o.Cluster, run.ID)
	if err != nil {
		return err
	}
	var restored []Record
	for _, n := range stopped.Records {
		if i := slices.IndexFunc(records, func(later Record) bool { return later.Node == n.Node }); i >= 0 {
			restored = append(restored, n.after(records[i]))
		}
	}
	if err := r.o.Store.ReplaceRecords(ctx, restored); err != nil {
		return err
	}

	back := stopped.Run
	back.Cluster = run.Cluster // it may have been renamed
	run.Other = nil
	back.Other = &OtherRun{Run: run, Records: records}
	return r.o.Store.SaveRun(ctx, back)
}

// after returns the record of a preempted turn once a config change has had the node. If that has taken over its cordon, a turn
// that has yet to take the node down begins anew, with another drain.
func (r Record) after(change Record) Record {
	r.Cluster = change.Cluster
	tookCordon := change.State != lifecycle.Held && (change.Repair || change.Disruption == DisruptionReboot)
	switch {
	case !tookCordon || !r.touched():
		return r
	case r.onlyAwaitsHealth():
		r.Cordoned = change.Cordoned
		return r
	}
	return Record{
		Cluster: r.Cluster, Node: r.Node, Run: r.Run, Host: r.Host, Role: r.Role, From: r.From, Target: r.Target,
		State: lifecycle.Pending, Since: time.Now().UTC(), Message: "its turn begins anew after a config change",
	}
}
