package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// suspender begins and ends the suspensions of clusters (I19). They are only in the state, which other controllers share.
type suspender struct {
	*environment
	open        *openJobs
	inventory   *inventorySync
	leadership  *siteLeadership
	jobs        *jobTable
	comparisons *comparisonCache
	events      *eventLog
	queue       *rolloutQueue
}

// Suspensions implements api.Controller.
func (d *Daemon) Suspensions(context.Context) ([]api.Suspension, error) {
	return d.suspender.suspensions()
}

func (su *suspender) suspensions() ([]api.Suspension, error) {
	g := su.inventory.newestGeneration()
	found, err := su.readSuspensions(g)
	if err != nil {
		return nil, err
	}
	var all []api.Suspension
	for _, s := range found.stored {
		for _, name := range found.clustersOf(s) {
			shown := shownSuspension(s, name)
			shown.Restoring = found.records[name].Restore != nil
			if !endsByCommit(s) {
				shown.Kind = ""
			}
			all = append(all, shown)
		}
	}
	slices.SortStableFunc(all, func(a, b api.Suspension) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return all, nil
}

func shownSuspension(s store.Suspension, cluster string) api.Suspension {
	return api.Suspension{Cluster: cluster, Cause: s.Cause, Reason: s.Reason, By: s.By, Since: s.Since, Kind: s.Kind}
}

// Suspend implements api.Controller. It does not wait until the interrupted work has ended.
func (d *Daemon) Suspend(ctx context.Context, cluster, reason string) (api.Suspension, error) {
	if g := d.inventory.newestGeneration(); len(nodesIn(g, cluster)) == 0 {
		return api.Suspension{}, refuseCluster(cluster)
	}
	if err := d.open.overtakeJobs(cluster); err != nil {
		return api.Suspension{}, err
	}
	s, err := d.suspender.suspend(store.Suspension{Cluster: cluster, Cause: store.SuspendedByRequest, Reason: reason, By: api.Caller(ctx)}, stopped{})
	return shownSuspension(s, cluster), err
}

func refuseCluster(name string) error { return api.NotFound("the inventory has no cluster %s", name) }

// suspend is the only way in which a suspension begins (I19). It replaces one with the same cause and kind, and interrupts
// the automatic jobs. The targets are stored afterwards, because it takes time to render many configs.
func (su *suspender) suspend(s store.Suspension, what stopped) (store.Suspension, error) {
	g := su.inventory.newestGeneration()
	defer g.Pin()()
	found, err := su.readSuspensions(g)
	if err != nil {
		return s, err
	}
	members, err := identifyMembers(su.opts.Store, g, s.Cluster)
	if err != nil {
		return s, err
	}
	owner, err := su.registry(g).Find(s.Cluster)
	if err != nil {
		return s, err
	}
	s.ClusterID = owner.ID
	s.ID, s.Since, s.Kind, s.Committed, s.Machines = rand.Text(), time.Now().UTC(), what.kindName(), committed(g), untargeted(members)
	if _, err := su.opts.Store.ReplaceSuspension(nil, s); err != nil {
		return s, err
	}
	su.interruptAutomatic(s.Cluster)
	if what.job != nil {
		what.job.cancel()
	}
	repeated := false
	for _, old := range found.of(s.Cluster) {
		if old.Cause == s.Cause && old.Kind == s.Kind {
			_, errEnd := su.endSuspension(found, old, s.Cluster)
			err, repeated = errors.Join(err, errEnd), old.By == s.By && old.Reason == s.Reason
		}
	}
	if shown := shownSuspension(s, s.Cluster); !repeated {
		su.events.tell(store.Event{Cluster: s.Cluster, State: string(lifecycle.Held), Message: shown.Text(), Hint: shown.Remedy(kinds.ResumeCommand(s.Cluster))})
	}
	if s.Kind != "" {
		targeted := s
		targeted.Machines = su.stoppedTargets(g, members, what)
		_, errTargets := su.opts.Store.ReplaceSuspension(&s, targeted)
		err = errors.Join(err, errTargets)
	}
	return s, err
}

// interruptAutomatic cancels the jobs of a cluster that no person has requested. They continue after the suspension.
func (su *suspender) interruptAutomatic(cluster string) {
	su.comparisons.compareSoon(cluster)
	for _, j := range su.jobs.activeJobs(cluster) {
		if j.automatic {
			j.cancel()
		}
	}
}

// Resume implements api.Controller. It fetches first, because the stopped change may have been reverted since the last poll.
func (d *Daemon) Resume(ctx context.Context, cluster string) ([]api.Suspension, error) {
	if err := d.inventory.fetch(ctx); err != nil {
		return nil, err
	}
	g := d.inventory.newestGeneration()
	if err := d.suspender.forgetDeclined(cluster); err != nil {
		return nil, err
	}
	var ended []api.Suspension
	for { // another controller may rewrite a suspension between the read and the write
		found, err := d.suspender.readSuspensions(g)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		i := slices.IndexFunc(found.stored, func(s store.Suspension) bool { return found.covers(s, cluster) || found.wasOf(s, cluster) })
		if i < 0 {
			break
		}
		if done, err := d.suspender.endSuspension(found, found.stored[i], cluster); err != nil {
			return nil, err
		} else if done {
			ended = append(ended, shownSuspension(found.stored[i], cluster))
		}
	}
	switch {
	case len(ended) > 0:
		d.events.announce(cluster, "", lifecycle.Pending, cluster+kinds.WasResumed+cmp.Or(api.Caller(ctx), "an operator"), nil)
		d.suspender.lookAgain()
	case len(nodesIn(g, cluster)) == 0:
		return nil, refuseCluster(cluster)
	default:
		d.queue.retryUpgrades() // the operator may have removed an obstacle
	}
	return ended, nil
}

// lookAgain makes the work due that a suspension may have held back.
func (su *suspender) lookAgain() {
	su.queue.retryUpgrades()
	su.comparisons.compareAllSoon()
	if l, _ := su.leadership.current(); l != nil {
		l.wake()
	}
}

// errSuspended is wrapped by the error that refuses automatic work.
var errSuspended = errors.New("automatic work is suspended")

type suspendedError struct{ api.Suspension }

func (suspendedError) Unwrap() error { return errSuspended }
func (s suspendedError) Error() string {
	return s.Text() + "; " + s.Remedy(kinds.ResumeCommand(s.Cluster))
}

// refuseSuspended returns an error if the daemon may not work on a cluster by itself, or cannot find out (I14).
func (su *suspender) refuseSuspended(cluster string) error {
	g := su.inventory.newestGeneration()
	found, err := su.readSuspensions(g)
	if all := found.of(cluster); err == nil && len(all) > 0 {
		return suspendedError{shownSuspension(all[0], cluster)}
	}
	return err
}

// watchSuspensions applies what other controllers and commands have written to a shared state.
func (su *suspender) watchSuspensions(l *leading) {
	stored, err := su.opts.Store.Suspensions()
	if err != nil || slices.EqualFunc(stored, l.suspensions, func(a, b store.Suspension) bool { return a.ID == b.ID && len(a.Machines) == len(b.Machines) }) {
		return
	}
	all, err := su.suspensions()
	if err != nil {
		return
	}
	for _, s := range all {
		su.interruptAutomatic(s.Cluster)
	}
	l.suspensions = stored
	su.lookAgain()
}

// settleSuspensions brings the suspensions of a cluster up to date with a generation, and ends those whose values it withdraws.
func (su *suspender) settleSuspensions(g source.Generation, cluster string) error {
	defer g.Pin()()
	found, err := su.readSuspensions(g)
	if err != nil {
		return err
	}
	for _, s := range found.of(cluster) {
		switch now, changed := su.followSuspension(g, found, s, cluster); {
		case s.Cluster == "":
			err = errors.Join(err, su.expandSuspension(found, s, ""))
		case changed:
			err = errors.Join(err, su.closeWithdrawn(cluster, s.Kind))
			done, errEnd := su.endSuspension(found, s, cluster)
			if err = errors.Join(err, errEnd); done {
				su.events.announce(cluster, "", lifecycle.Pending, "the inventory no longer asks for the stopped change, which lifted this suspension: "+shownSuspension(s, cluster).Text(), su.refuseSuspended(cluster))
				su.queue.retryUpgrades()
			}
		case !sameSuspension(s, now):
			_, errSave := su.opts.Store.ReplaceSuspension(&s, now)
			err = errors.Join(err, errSave)
		}
	}
	return err
}

// Suspend implements api.Controller.
func (o *Own) Suspend(ctx context.Context, cluster, reason string) (api.Suspension, error) {
	return o.Daemon.Suspend(api.OnBehalfOf(ctx, o.user), cluster, reason)
}

// Resume implements api.Controller.
func (o *Own) Resume(ctx context.Context, cluster string) ([]api.Suspension, error) {
	return o.Daemon.Resume(api.OnBehalfOf(ctx, o.user), cluster)
}
