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
