package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Run carries out the change. It returns nil if every node that should be changed was changed. The process may be killed
// at any moment. With Continue, the next one resumes the run.
func (r *Runner) Run(ctx context.Context) (result Result, err error) {
	if r.kind, err = r.change(); err != nil {
		return Result{Cluster: r.o.Cluster, Target: r.o.Target}, err
	}
	r.drains, r.isRunning = newDrainChecks(r.o.Kubernetes), true
	defer func() { r.drains, r.isRunning = nil, false }()
	return r.carry(ctx, func(ctx context.Context, _ []Record) ([]Record, []finding.Finding, error) {
		e := rollout{Runner: r, running: map[string]Task{}, ended: make(chan outcome), finished: map[taskKey]bool{}}
		found, err := e.rollOut(ctx)
		return r.records(), slices.Concat(found, r.unrecovered.list(), r.coverage.describe()), err
	})
}

// Way upgrades the nodes of a run. It gets the records that an earlier process has stored. It returns the new records,
// and the findings that stopped it.
type Way func(ctx context.Context, records []Record) ([]Record, []finding.Finding, error)

// carry begins or resumes a run, calls way, and stores how the run ended. During that time, no other run of the cluster
// can begin.
func (r *Runner) carry(ctx context.Context, way Way) (result Result, err error) {
	defer r.unlock(context.WithoutCancel(ctx))
	for i, locker := range append([]Locker{r.o.Store}, r.o.Locks...) {
		switch err := r.lock(ctx, locker); {
		case err == nil:
		case i > 0 && r.repairsAPI && !errors.Is(err, workloads.ErrLocked): // no other controller can take a Lease now either
			r.unlocked = append(r.unlocked, locker)
		default:
			return Result{Cluster: r.o.Cluster, Target: r.o.Target}, err
		}
	}
	records, err := r.begin(ctx)
	if err != nil {
		return Result{Cluster: r.o.Cluster, Target: r.o.Target}, err
	}
	nodes, findings, err := way(ctx, records)
	if p := (*parked)(nil); errors.As(err, &p) {
		findings = p.found
	}
	failures, err := r.endHooks(ctx, err)
	result = Result{
		Run: r.run.ID, Cluster: r.o.Cluster, Software: r.o.Software, Target: r.o.Target,
		Nodes: nodes, Findings: append(findings, failures...), Complete: err == nil,
	}
	return result, errors.Join(err, r.end(ctx, err))
}

func (r *Runner) lock(ctx context.Context, locker Locker) error {
	release, err := locker.Lock(ctx, r.o.Cluster, r.o.Holder)
	if err != nil {
		return fmt.Errorf("cluster %s: %w", r.o.Cluster, err)
	}
	r.unlocks = append(r.unlocks, release)
	return nil
}

func (r *Runner) unlock(ctx context.Context) {
	for _, release := range slices.Backward(r.unlocks) {
		if err := release(ctx); err != nil {
			r.o.Log.Warn("cannot release the lock of the cluster", "cluster", r.o.Cluster, "error", err)
		}
	}
	r.unlocks, r.unlocked = nil, nil
}

// begin finds the run to resume, or makes a new one. A new run is only stored when the first node begins, so a run that
// never began leaves nothing behind.
func (r *Runner) begin(ctx context.Context) ([]Record, error) {
	run, found, err := r.o.Store.Run(ctx, r.o.Cluster)
	unfinished := found && run.Finished.IsZero()
	var preempted *OtherRun
	if err == nil && unfinished && r.preempts != nil && r.preempts.Run.ID == run.ID { // it may have gone on since the plan
		preempted, err = r.preempt(ctx, run)
	}
	switch {
	case err != nil:
		return nil, err
	case preempted != nil:
		r.beginNew(preempted)
		return nil, nil
	case unfinished && !r.o.Continue:
		return nil, fmt.Errorf("cluster %s: %w: run %s to %s stopped (%s); continue it with `%s`", r.o.Cluster, ErrUnfinished, run.ID, run.Software.At(run.Target), run.Stopped, kinds.ResumeCommand(r.o.Cluster))
	case unfinished && (run.Target != r.o.Target || run.Software != r.o.Software):
		return nil, fmt.Errorf("cluster %s: %w: the target of run %s is %s, and not %s; finish it first", r.o.Cluster, ErrUnfinished, run.ID, run.Software.At(run.Target), r.o.Software.At(r.o.Target))
	case !unfinished && r.o.Continue:
		return nil, fmt.Errorf("cluster %s: %w; start one without --continue", r.o.Cluster, ErrNothingToContinue)
	case !unfinished:
		r.beginNew(nil)
		return nil, r.recall(ctx, run)
	}
	return r.continueRun(ctx, run)
}

func (r *Runner) beginNew(preempted *OtherRun) {
	r.run = Run{
		ID: r.o.RunID, Cluster: r.o.Cluster, Software: r.o.Software, Target: r.o.Target, Follows: r.o.Wanted != nil, Started: time.Now().UTC(),
		Excluded: r.o.Exclude, Approved: r.shown, Other: preempted,
	}
	r.outdated = nil
	clear(r.latest)
}

// continueRun returns the records of an unfinished run, and stores the approval that it continues with.
func (r *Runner) continueRun(ctx context.Context, run Run) ([]Record, error) {
	r.run = run
	records, err := r.loadRecords(ctx, run)
	if err != nil || r.shown == nil || r.o.Unattended && run.Approved != nil {
		return records, err
	}
	return records, r.saveRun(ctx, func(run *Run) {
		run.Approved = r.shown
		for _, n := range records { // a person may uncordon a node that is given up, so its turn must not continue later
			if n.touched() && slices.Contains(namesExcept(r.o.Exclude, run.Excluded), n.Node) {
				run.Excluded = append(slices.Clip(run.Excluded), n.Node)
			}
		}
	})
}

// end stores how the run ended, if it has begun.
func (r *Runner) end(ctx context.Context, err error) error {
	ctx = context.WithoutCancel(ctx)
	run, found, storeErr := r.o.Store.Run(ctx, r.o.Cluster)
	if storeErr != nil || !found || run.ID != r.run.ID {
		return storeErr
	}
	run.Stopped = ""
	// A node that has undone a config is as it was, so the next commit can correct the mistake.
	undone := errors.Is(err, ErrFailed) && slices.ContainsFunc(r.records(), Record.released)
	inTurn := slices.ContainsFunc(r.records(), func(n Record) bool { return n.touched() && !slices.Contains(r.o.Exclude, n.Node) })
	// An unfinished defragmentation leaves nothing half done, and would block the change that raises the quota.
	withdrawn := (undone || errors.Is(err, ErrWithdrawn)) && !inTurn || r.o.Software == SoftwareDefrag && !errors.Is(err, ErrClosed)
	switch {
	case err == nil, errors.Is(err, ErrHeld) && !errors.Is(err, ErrHook):
		run.Finished = time.Now().UTC()
	case withdrawn && !errors.Is(err, ErrHook):
		run.Finished, run.Stopped = time.Now().UTC(), err.Error()
	case errors.Is(err, context.Canceled) && !errors.Is(err, ErrFailed) && !errors.Is(err, ErrHook):
		run.Stopped = "it was interrupted"
	default:
		run.Stopped = err.Error()
	}
	return r.storeRun(ctx, run)
}

// currentRun returns the run as it was last stored.
func (r *Runner) currentRun() Run {
	r.runMu.Lock()
	defer r.runMu.Unlock()
	return r.run
}

func (r *Runner) runID() string { return r.currentRun().ID }

// saveRun stores a change of the run. The goroutines of several nodes may call it at the same time.
func (r *Runner) saveRun(ctx context.Context, change func(*Run)) error {
	r.runMu.Lock()
	defer r.runMu.Unlock()
	run := r.run
	run.Begun = slices.Clone(run.Begun)
	change(&run)
	if err := r.storeRun(context.WithoutCancel(ctx), run); err != nil {
		return &lifecycle.StoreError{Err: err}
	}
	r.run = run
	return nil
}
