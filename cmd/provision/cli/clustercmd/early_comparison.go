package clustercmd

import (
	"cmp"
	"context"
	"sync"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

// earlyComparison is a daemon that compares and probes a cluster while it plans the installation. All then wait for a silent
// node at the same time.
type earlyComparison struct {
	session.DaemonAPI
	cancel     context.CancelFunc
	running    sync.WaitGroup
	comparison api.Comparison
	err        error
}

func startComparison(ctx context.Context, d session.DaemonAPI, cluster string, selection api.NodeSelection) *earlyComparison {
	ctx, cancel := context.WithCancel(ctx)
	e := &earlyComparison{DaemonAPI: d, cancel: cancel}
	e.running.Go(func() { e.comparison, e.err = d.Compare(ctx, cluster, selection) })
	e.running.Go(func() { _, _ = d.Diagnose(ctx, cluster) }) // without a new probe, the last one must do
	return e
}

// Compare returns the result of the request that has already begun.
func (e *earlyComparison) Compare(context.Context, string, api.NodeSelection) (api.Comparison, error) {
	e.running.Wait()
	return e.comparison, e.err
}

// Diagnose returns the condition after the probe and the comparison that have already begun.
func (e *earlyComparison) Diagnose(ctx context.Context, cluster string) (api.Condition, error) {
	e.running.Wait()

	all, err := e.Conditions(ctx, cluster)
	if len(all) == 0 {
		return api.Condition{}, cmp.Or[error](err, api.ErrNotFound)
	}

	return all[0], err
}
