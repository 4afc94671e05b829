package kubernetes

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
)

// snapshot has the objects that decide about evictions, at one moment.
type snapshot struct {
	now     time.Time
	pods    []corev1.Pod
	budgets []policyv1.PodDisruptionBudget
	// daemonSets has the existing DaemonSets, by namespace/name.
	daemonSets map[string]bool
	evictions  operators.Evictions
}

// listPodsOn reads the pods of a node, or of all nodes if it is empty.
func (c *Cluster) listPodsOn(ctx context.Context, node string) ([]corev1.Pod, error) {
	var selector string
	if node != "" {
		selector = fields.OneTermEqualSelector("spec.nodeName", node).String()
	}
	found, err := pods.list(ctx, c, selector)
	if err != nil {
		return nil, c.publicFailure(ctx, "list the pods", err)
	}
	return found, nil
}

// snapshotWithBudgets is for explanations. An eviction needs no budgets, because the API server checks them.
func (c *Cluster) snapshotWithBudgets(ctx context.Context, node string) (*snapshot, error) {
	s, err := c.snapshot(ctx, node)
	if err != nil {
		return nil, err
	}
	s.budgets, err = budgets.list(ctx, c, "")
	if err != nil {
		return nil, c.publicFailure(ctx, "list the PodDisruptionBudgets", err)
	}
	return s, nil
}

// snapshot has the pods of listPodsOn, and no budgets.
func (c *Cluster) snapshot(ctx context.Context, node string) (*snapshot, error) {
	found, err := c.listPodsOn(ctx, node)
	if err != nil {
		return nil, err
	}
	s := &snapshot{now: time.Now(), pods: found, daemonSets: map[string]bool{}, evictions: operators.NewEvictions(newOperatorReader(c))}
	sets, err := daemonSets.list(ctx, c, "")
	if err != nil {
		return nil, c.publicFailure(ctx, "list the DaemonSets", err)
	}
	for i := range sets {
		s.daemonSets[nameOf(&sets[i])] = true
	}
	return s, nil
}
