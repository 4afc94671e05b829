package kubeapi

import (
	"cmp"
	"context"
	"fmt"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Budget is a PodDisruptionBudget with the status that the disruption controller would give it.
type Budget struct {
	// Namespace is "default" if it is empty.
	Namespace, Name string
	// Match are the labels of the pods that it protects. Without labels it protects all pods of the
	// namespace.
	Match map[string]string
	// MinAvailable is the value in its spec. It is ignored if MaxUnavailable is set.
	MinAvailable int
	// MaxUnavailable is a number or a share, such as "0" or "25%".
	MaxUnavailable string
	// Unhealthy is its unhealthyPodEvictionPolicy.
	Unhealthy policyv1.UnhealthyPodEvictionPolicyType

	// Expected is how many pods there are, Healthy how many are ready, Desired how many must be
	// ready, and Allowed how many may be evicted.
	Expected, Healthy, Desired, Allowed int32
	// Unseen means that the controller has not processed this version yet.
	Unseen bool
}

// AddBudget creates a budget with its status, or changes its status.
func (a *API) AddBudget(ctx context.Context, b Budget) error {
	b.Namespace = cmp.Or(b.Namespace, metav1.NamespaceDefault)
	available := intstr.FromInt32(int32(b.MinAvailable))
	spec := policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: b.Match}, MinAvailable: &available}
	if b.MaxUnavailable != "" {
		unavailable := intstr.Parse(b.MaxUnavailable)
		spec.MinAvailable, spec.MaxUnavailable = nil, &unavailable
	}
	if b.Unhealthy != "" {
		spec.UnhealthyPodEvictionPolicy = &b.Unhealthy
	}
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: b.Namespace, Name: b.Name}, Spec: spec}
	if _, err := a.Client.PolicyV1().PodDisruptionBudgets(b.Namespace).Create(ctx, budget, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("create the PodDisruptionBudget %s/%s: %w", b.Namespace, b.Name, err)
	}
	if b.Unseen {
		return nil
	}
	return a.SetBudget(ctx, b)
}

// SetBudget changes the status of a budget.
func (a *API) SetBudget(ctx context.Context, b Budget) error {
	b.Namespace = cmp.Or(b.Namespace, metav1.NamespaceDefault)
	budgets := a.Client.PolicyV1().PodDisruptionBudgets(b.Namespace)
	err := again(func() error {
		budget, err := budgets.Get(ctx, b.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		budget.Status = policyv1.PodDisruptionBudgetStatus{
			ObservedGeneration: budget.Generation,
			ExpectedPods:       b.Expected, CurrentHealthy: b.Healthy, DesiredHealthy: b.Desired, DisruptionsAllowed: b.Allowed,
		}
		_, err = budgets.UpdateStatus(ctx, budget, metav1.UpdateOptions{})
		return err
	})
	if err != nil {
		return fmt.Errorf("change the status of the PodDisruptionBudget %s/%s: %w", b.Namespace, b.Name, err)
	}
	return nil
}
