package daemon

import (
	"context"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
)

// probeTimeout has room for a sweep that is under way, and for the requested one.
const probeTimeout = 45 * time.Second

// Diagnose returns the condition of a cluster after a new probe. If the daemon cannot probe, it returns what it knows.
func (d *Daemon) Diagnose(ctx context.Context, cluster string) (api.Condition, error) {
	if g := d.inventory.newestGeneration(); g.Tree != nil && len(nodesIn(g, cluster)) == 0 {
		return api.Condition{}, api.NotFound("the inventory has no cluster %s", cluster)
	}

	if err := d.prober.probeNow(ctx, d.leadership, cluster); err != nil {
		return api.Condition{}, err
	}

	all, err := d.Conditions(ctx, cluster)
	if err != nil {
		return api.Condition{}, err
	}

	return all[0], nil
}

// probeNow returns when the newest sweep has begun after the call.
func (pr *prober) probeNow(ctx context.Context, leadership *siteLeadership, cluster string) error {
	l, _ := leadership.current()
	if l == nil || pr.inventory.newestGeneration().Tree == nil {
		return nil
	}

	if pr.own {
		return pr.sweepCluster(ctx, l, cluster)
	}

	bounded, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	request := pr.requests.Add(1)
	for pr.settings.get().ProbeInterval > 0 {
		last := l.swept.Load()
		isAnswered := last != nil && last.requests >= request

		if isAnswered || clock.Sleep(bounded, probePoll/5) != nil {
			break
		}
	}

	return ctx.Err()
}
