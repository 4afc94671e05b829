package health

import (
	"context"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// findForeignCordons names what keeps Talos' own check from passing, and may keep a pod from its local volume.
func (r *Cluster) findForeignCordons() (found []verdict.Finding) {
	for _, n := range r.seen.Nodes {
		object := r.objects()[n.Talos.Kubernetes.Name]
		if !object.Unschedulable || object.Ours {
			continue
		}

		found = append(found, verdict.Finding{
			Code: verdict.ForeignCordon, Status: verdict.Healthy, Node: n.Name, Text: "somebody else has cordoned it",
			Hint: "when it may run pods again, run " + wording.InlineCommand("kubectl", "uncordon", object.Name),
		})
	}

	return found
}

// findStorageWarnings shows what a rollout would wait for. It is only a warning, because the nodes themselves are healthy.
func (r *Cluster) findStorageWarnings(ctx context.Context) []verdict.Finding {
	if !r.seen.Listed {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
	defer cancel()

	storage := kubernetes.Upgrader{Cluster: r.connection().api}.Workloads().ReadStorage(ctx, nil)
	if len(storage.Faults) == 0 {
		return nil
	}

	return []verdict.Finding{{
		Code: verdict.StorageDegraded, Status: verdict.Healthy, Text: storage.DescribeFaults(),
		Hint: "wait until the storage has recovered, or repair it, before a job drains a node",
	}}
}
