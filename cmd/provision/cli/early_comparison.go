package cli

import (
	"cmp"
	"context"
	"sync"

	"github.com/talos-provision/provision/provisioner/web"
)

// earlyComparison is a daemon that compares and probes a cluster while it plans the installation. All then wait for a silent
// node at the same time.
type earlyComparison struct {
	daemonAPI
	cancel     context.CancelFunc
	running    sync.WaitGroup
	comparison web.Comparison
	err        error
}

func startComparison(ctx context.Context, d daemonAPI, cluster string) *earlyComparison {
	ctx, cancel := context.WithCancel(ctx)
	e := &earlyComparison{daemonAPI: d, cancel: cancel}
	e.running.Go(func() { e.comparison, e.err = d.Compare(ctx, cluster) })
	e.running.Go(func() { _, _ = d.Diagnose(ctx, cluster) }) // without a new probe, the last one must do
	return e
}

// Compare returns the result of the request that has already begun.
func (e *earlyComparison) Compare(context.Context, string) (web.Comparison, error) {
	e.running.Wait()
	return e.comparison, e.err
}

// Diagnose returns the condition after the probe and the comparison that have already begun.
func (e *earlyComparison) Diagnose(ctx context.Context, cluster string) (web.Condition, error) {
	e.running.Wait()

	all, err := e.Conditions(ctx, cluster)
	if len(all) == 0 {
		return web.Condition{}, cmp.Or[error](err, web.ErrNotFound)
	}

	return all[0], err
}
