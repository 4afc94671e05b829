package daemon

import (
	"cmp"
	"context"
	"errors"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/internal/fault"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

// job is a run, an upgrade or a removal that this process works on, or has worked on. It outlives the
// request that started it.
type job struct {
	id      string
	cluster string
	nodes   []string // the nodes that it works on, if they are known
	by      string   // who requested it
	after   uint64   // the number of the last event before the job
	cancel  context.CancelFunc
	ended   chan struct{} // closed at the end
}

// lifetime has the steps in which the kinds of job differ.
type lifetime struct {
	// occupy makes the job the active one of its kind in its cluster, or returns the one that is. d.mu is held.
	occupy func() (other *job)
	// record stores that the job has begun, before its caller is told so.
	record func()
	work   func() error
	// conclude stores how the job has ended, and closes job.ended.
	conclude func(error)
}

// start is the only way in which a job begins. The job ends with the lead of the site, and not with the
// request for it. start calls j.cancel when the job has ended or cannot begin.
func (d *Daemon) start(l *leading, j *job, life lifetime) error {
	if err := d.register(l, j, life.occupy); err != nil {
		j.cancel()
		return err
	}
	life.record()
	go func() {
		defer l.jobs.Done()
		defer j.cancel()
		life.conclude(surviving(life.work))
	}()
	return nil
}

func (d *Daemon) register(l *leading, j *job, occupy func() *job) (err error) {
	if j.after, err = d.opts.Store.LastEvent(); err != nil {
		return err
	}
	j.ended = make(chan struct{})
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading != l {
		return refuseLost()
	}
	if other := occupy(); other != nil {
		return web.BusyWith(other.busy())
	}
	l.jobs.Add(1)
	return nil
}

// occupy enters a job into the table of its kind, unless another one of its cluster is active there.
func occupy[J interface{ common() *job }](table map[string]J, j J) (other *job) {
	name := j.common().cluster
	if before, found := table[name]; found && before.common().active() {
		return before.common()
	}
	table[name] = j
	return nil
}

// common returns what runs, upgrades and removals have in common.
func (j *job) common() *job { return j }

func (j *job) active() bool {
	select {
	case <-j.ended:
		return false
	default:
		return true
	}
}

// busy describes the job to a person who wants to start another one.
func (j *job) busy() web.Busy { return web.Busy{Run: j.id, Cluster: j.cluster, Nodes: j.nodes} }

// stop interrupts the job and waits until it has ended.
func (j *job) stop(ctx context.Context) error {
	j.cancel()
	select {
	case <-j.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// surviving turns a panic of a job into its error, so that the boot services keep answering.
func surviving(work func() error) (err error) {
	defer fault.Recover(&err)
	return work()
}

// pinned returns the current generation. Its files stay until ctx ends, whatever is committed meanwhile.
func (d *Daemon) pinned(ctx context.Context) source.Generation {
	_, g := d.current()
	context.AfterFunc(ctx, g.Pin())
	return g
}

// outcomes says how an upgrade or a removal with an error has ended. The first match counts. Every other
// error is a failure.
var outcomes = []struct {
	err     error
	outcome string
}{
	{context.Canceled, ""}, // it was interrupted, and can be continued
	{upgrade.ErrUnfinished, web.UpgradeRefused},
	{upgrade.ErrLocked, web.UpgradeRefused},
	{upgrade.ErrParked, web.UpgradeRefused},
	{upgrade.ErrClosed, web.UpgradeRefused},
	{upgrade.ErrWithdrawn, web.UpgradeRefused},
	{upgrade.ErrFailed, web.UpgradeFailed},
	{upgrade.ErrHeld, web.UpgradeRefused},
}

// outcomeOf returns the outcome of an upgrade or a removal that has worked with ctx.
func outcomeOf(ctx context.Context, err error) string {
	if err == nil {
		return web.UpgradeDone
	}
	if _, refused := errors.AsType[cluster.Refused](err); refused {
		return web.UpgradeRefused
	}
	err = cmp.Or(ctx.Err(), err) // the error of a gRPC call does not wrap that of its context
	for _, o := range outcomes {
		if errors.Is(err, o.err) {
			return o.outcome
		}
	}
	return web.UpgradeFailed
}
