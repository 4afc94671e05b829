package health

import (
	"context"

	"github.com/talos-provision/provision/internal/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// findStorageWarnings shows what a rollout would wait for. It is only a warning, because the nodes themselves are healthy.
func (r *Cluster) findStorageWarnings(ctx context.Context) []Finding {
	if !r.seen.Listed {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
	defer cancel()

	storage := kubernetes.Upgrader{Cluster: r.connection().api}.Workloads().ReadStorage(ctx, nil)
	if len(storage.Faults) == 0 {
		return nil
	}

	return []Finding{{
		Code: verdict.StorageDegraded, Status: Healthy, Text: storage.DescribeFaults(),
		Hint: "wait until the storage has recovered, or repair it, before a job drains a node",
	}}
}
