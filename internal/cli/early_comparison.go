package cli

import (
	"context"
	"sync"

	"github.com/talos-provision/provision/provisioner/web"
)

// earlyComparison is a daemon that compares a cluster while it plans the installation. Both requests then wait for a silent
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
	return e
}

// Compare returns the result of the request that has already begun.
func (e *earlyComparison) Compare(context.Context, string) (web.Comparison, error) {
	e.running.Wait()
	return e.comparison, e.err
}
