package kubernetes

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/fields"
)

// snapshot has the objects that decide about evictions, at one moment.
type snapshot struct {
	now     time.Time
	pods    []corev1.Pod
	budgets []policyv1.PodDisruptionBudget
	// daemonSets has the existing DaemonSets, by namespace/name.
	daemonSets map[string]bool
}

// snapshot reads the pods of a node, or of all nodes if it is empty.
func (c *Cluster) snapshot(ctx context.Context, node string) (*snapshot, error) {
	s := &snapshot{now: time.Now(), daemonSets: map[string]bool{}}
	var selector string
	if node != "" {
		selector = fields.OneTermEqualSelector("spec.nodeName", node).String()
	}
	var err error
	if s.pods, err = pods.list(ctx, c, selector); err != nil {
		return nil, c.publicFailure(ctx, "list the pods", err)
	}
	if s.budgets, err = budgets.list(ctx, c, ""); err != nil {
		return nil, c.publicFailure(ctx, "list the PodDisruptionBudgets", err)
	}
	sets, err := daemonSets.list(ctx, c, "")
	if err != nil {
		return nil, c.publicFailure(ctx, "list the DaemonSets", err)
	}
	for i := range sets {
		s.daemonSets[nameOf(&sets[i])] = true
	}
	return s, nil
}
