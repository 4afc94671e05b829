package daemon

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// storedRun is the newest rollout of a cluster in the state. It is zero if there is none, and has no records if it is complete.
type storedRun struct {
	rollout.Run
	records []rollout.Record
}

func lastRun(state *store.Store, cluster string) (run storedRun, err error) {
	found, err := state.UpgradeRun(cluster, &run.Run)
	if run.Cluster = cluster; err != nil || !found || !run.incomplete() {
		return run, err
	}
	stored, err := readRollout(state, cluster, run.ID)
	run.records = slices.Collect(maps.Values(stored.records))
	return run, err
}

func (r storedRun) unfinished() bool { return r.ID != "" && r.Finished.IsZero() }

// incomplete is also true if it was abandoned, withdrawn, or ended by a node that rolled back.
func (r storedRun) incomplete() bool { return r.unfinished() || r.Stopped != "" || r.Withdrawn }

func (r storedRun) failed() bool {
	return slices.ContainsFunc(r.records, func(n rollout.Record) bool { return n.State == lifecycle.Failed })
}

// leftNodes reports whether it has left a node failed or in the middle of its turn.
func (r storedRun) leftNodes() bool {
	return slices.ContainsFunc(r.records, func(n rollout.Record) bool {
		return !slices.Contains([]lifecycle.State{lifecycle.Pending, lifecycle.Upgraded, lifecycle.Held}, n.State) && !slices.Contains(r.Excluded, n.Node)
	})
}

// changes returns what it gives its nodes. Of a config change, only the nodes that it has begun with are known.
func (r storedRun) changes() stopped {
	what := stopped{kind: kinds.Of(r.Software), values: map[string][]string{}}
	for _, n := range r.records {
		if n.Values != "" {
			what.values[n.Node] = strings.Fields(n.Values)
		}
	}
	if !what.kind.Versioned() || r.Approved == nil || !r.unfinished() {
		return what
	}
	shared := what.allValues()
	if len(shared) == 0 {
		shared = []string{kinds.VersionValue(r.Target.String())}
	}
	for _, m := range r.Approved.Machines {
		if len(m.Changes) > 0 && what.values[m.Node] == nil {
			what.values[m.Node] = shared
		}
	}
	return what
}

// isWithdrawnRun reports whether an incomplete rollout took its target from the inventory, which no longer asks for it.
func (su *suspender) isWithdrawnRun(g source.Generation, r storedRun) bool {
	return r.Withdrawn || r.incomplete() && r.Follows && su.hasWithdrawn(g, r.Cluster, r.changes().narrowToFailed(r.records), r.failed())
}

// ownsRun reports whether the daemon works on a rollout, or will continue it by itself.
func (ro *rolloutRunner) ownsRun(run storedRun) bool {
	r := ro.queue.copyRequests()[run.Cluster]
	return hasActive[*rolloutOp](ro.jobs, run.Cluster) || run.unfinished() && r != nil && r.Run == run.ID
}

// errCleanup is wrapped by a failure to end a withdrawn rollout, which is retried soon.
var errCleanup = errors.New("the inventory no longer asks for the last rollout")

// endWithdrawn is the daemon's own cleanup. Like all automatic work, it waits for the end of every suspension (I19).
func (ro *rolloutRunner) endWithdrawn(ctx context.Context, g source.Generation, name string) error {
	if ro.suspender.refuseSuspended(name) != nil {
		return nil //nolint:nilerr // the comparison reports it
	}
	if _, err := ro.cleanUp(ctx, g, name, false); err != nil {
		return errors.Join(errCleanup, err)
	}
	return nil
}

// cleanUp ends the last rollout if the inventory has withdrawn it, and uncordons its healthy nodes. With all, it uncordons
// the healthy nodes of every job that has ended.
func (ro *rolloutRunner) cleanUp(ctx context.Context, g source.Generation, name string, all bool) (done api.Cleanup, err error) {
	run, err := lastRun(ro.opts.Store, name)
	if err != nil || !all && !run.incomplete() {
		return done, err
	}
	select {
	case ro.cleaning <- struct{}{}:
		defer func() { <-ro.cleaning }()
	case <-ctx.Done():
		return done, ctx.Err()
	}
	if run, err = lastRun(ro.opts.Store, name); err != nil || ro.ownsRun(run) {
		return done, err
	}
	withdrawn := ro.suspender.isWithdrawnRun(g, run)
	if !all && (!withdrawn || run.Withdrawn && !run.leftNodes()) {
		return done, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	u, err := ro.upgradeFor(ctx, g, run)
	if err != nil {
		return done, err
	}
	if withdrawn && !run.Withdrawn {
		if done.Ended, err = ro.withdraw(ctx, g, u, run); err != nil {
			return done, err
		}
	}
	if done.Ended != "" && run.findPreemptedBy(run.ID) != "" { // that rollout is back, and its nodes are its own
		return done, nil
	}
	err = ro.uncordon(ctx, u, run, all, &done)
	return done, err
}

// uncordon adds to a cleanup which nodes it has uncordoned, and why others stay cordoned.
func (ro *rolloutRunner) uncordon(ctx context.Context, u Upgrade, run storedRun, all bool, done *api.Cleanup) error {
	result, err := u.Uncordon(ctx, all)
	for _, n := range result.Nodes {
		done.Uncordoned = append(done.Uncordoned, n.Node)
	}
	for _, f := range result.Findings {
		done.Cordoned = append(done.Cordoned, api.Obstacle{Code: string(f.Code), Nodes: []string{f.Node}, Text: f.Node + ": " + f.Text, Hint: f.Hint})
	}
	if len(done.Uncordoned) > 0 {
		ro.events.announce(run.Cluster, run.ID, lifecycle.Pending, "uncordoned "+strings.Join(done.Uncordoned, ", "), nil)
		ro.queue.retryNow(run.Cluster)
	}
	return err
}

// upgradeFor returns an upgrade that can end a stored rollout.
func (ro *rolloutRunner) upgradeFor(ctx context.Context, g source.Generation, run storedRun) (Upgrade, error) {
	l, err := ro.leadership.leader()
	if err != nil {
		return nil, err
	}
	return ro.newUpgrade(ctx, l, api.UpgradeRequest{Cluster: run.Cluster, Config: run.Software == rollout.SoftwareConfig}, g)
}

// withdraw returns the title of the rollout. Its entry in the history stays as it is.
func (ro *rolloutRunner) withdraw(ctx context.Context, g source.Generation, u Upgrade, run storedRun) (string, error) {
	if err := ro.noteRevert(g, run); err != nil {
		return "", err
	}
	if _, err := u.Withdraw(ctx, run.ID); err != nil {
		return "", err
	}
	title := kinds.Fill(kinds.Of(run.Software).Title, "{cluster}", run.Cluster, "{to}", run.Target.String())
	if run.unfinished() {
		ro.events.announce(run.Cluster, run.ID, lifecycle.Pending, "the "+title+" has ended, because the inventory no longer asks for it", nil)
	}
	ro.queue.retryUpgrades()
	return title, ro.closeRollout(run.Cluster, run.ID)
}

// closeRollout takes a rollout that has ended out of the open jobs.
func (ro *rolloutRunner) closeRollout(cluster, id string) error {
	return ro.open.closeJobs(cluster, func(j record.OpenJob) bool { return j.IsRollout() && j.Run == id })
}
