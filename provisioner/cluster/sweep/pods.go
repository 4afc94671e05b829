package sweep

import (
	"context"
	"sync"

	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// ReadPods adds why static pods fail, and the faults of the CNI, kube-proxy and cluster DNS. It follows Sweep. The gates of a
// rollout leave it out, because a config, a reboot or an upgrade may each be the cure (I24).
func (c *Cluster) ReadPods(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*c.Timeout)
	defer cancel()

	seen := c.Observation()

	var reading sync.WaitGroup

	for _, m := range c.Members {
		if m.podErrors = nil; m.Serves() && !m.InJob {
			reading.Go(func() { m.podErrors = verdict.ReadPodErrors(ctx, m.Talos, m.Running) })
		}
	}

	c.readNetwork(ctx, seen)
	reading.Wait()
}

// readNetwork keeps the last faults while it cannot read the pods, because that is no recovery (I14).
func (c *Cluster) readNetwork(ctx context.Context, seen verdict.Observation) {
	if !c.Listed || c.API == nil {
		return
	}

	redactor, host := c.findRedactor()
	if redactor == nil {
		return
	}

	network := seen.SurveyNetwork(ctx, c.API, redactor, host)
	if network.Err != nil && len(network.Faults) == 0 {
		network.Faults = c.Network.Faults
	}

	c.Network = network
}

// findRedactor returns a control plane, whose config has all the secrets that the log of a pod may quote (I9).
func (c *Cluster) findRedactor() (Talos, string) {
	if serving := c.listServing(); len(serving) > 0 {
		return serving[0].Talos, serving[0].Host
	}

	if len(c.Members) > 0 && c.issuer != "" { // the outsiders take the credentials of the members
		return c.Members[0].Talos, c.issuer
	}

	return nil, ""
}

// ReadStorage adds what a rollout would wait for. It follows Sweep.
func (c *Cluster) ReadStorage(ctx context.Context) {
	if !c.Listed || c.API == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, 2*c.Timeout)
	defer cancel()

	storage := kubernetes.Upgrader{Cluster: c.API}.Workloads().ReadStorage(ctx, nil)

	if c.StorageFaults = ""; len(storage.Faults) > 0 {
		c.StorageFaults = storage.DescribeFaults()
	}
}
