package operators

import (
	"context"

	corev1 "k8s.io/api/core/v1"
)

// Eviction is what an operator does about the eviction of its pod. It is zero for a pod of no known operator.
type Eviction struct {
	// Operator lifts its budget by itself, once the pod may go.
	Operator string
	// Never says why that will not happen, and which setting of the operator changes it.
	Never string
	// Setback says why the operator's last attempt to move the pod has failed. It may try again.
	Setback string
	// ShutsDown is true for a VM that does not migrate.
	ShutsDown bool
}

// Evictions judges the pods of one look at a cluster. It reads the objects of an operator when it meets its first pod.
type Evictions struct {
	cluster Cluster
	rules   map[string]evictionRule
}

// NewEvictions sends no request.
func NewEvictions(c Cluster) Evictions {
	return Evictions{cluster: c, rules: map[string]evictionRule{}}
}

// Judge returns the zero Eviction if the operator's objects cannot be read, so that the pod is treated like any other.
func (e Evictions) Judge(ctx context.Context, pod *corev1.Pod) Eviction {
	owner, o := findOwner(pod)
	if o.readRules == nil || owner.Kind != o.guarded {
		return Eviction{}
	}

	rule, isRead := e.rules[o.name]
	if !isRead {
		rule, _ = o.readRules(ctx, e.cluster) // the rule is nil after an error
		e.rules[o.name] = rule
	}
	if rule == nil {
		return Eviction{}
	}

	eviction := rule(pod, owner.Name)
	eviction.Operator = o.name

	return eviction
}

// Migration is the work that an operator is doing before it lets a pod go, such as moving a VM or replicas.
type Migration struct {
	Text string
	// Left counts what has yet to leave the node. It is 0 if no migration is running.
	Left int
}

// FindMigration returns the zero Migration if the operator's objects cannot be read.
func FindMigration(ctx context.Context, c Cluster, pod *corev1.Pod) Migration {
	owner, o := findOwner(pod)
	if o.findMigration == nil || owner.Kind != o.guarded {
		return Migration{}
	}

	return o.findMigration(ctx, c, pod, owner.Name)
}
