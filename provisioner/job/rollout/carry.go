package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// The methods in this file are for a Change of another package, and for a Way that brings a loop of its own.

// Fitness returns the reasons not to touch any node of a cluster now, whatever is upgraded.
func (r *Runner) Fitness(s Survey) []finding.Finding {
	p := planner{Options: r.o, Survey: s}
	found := p.addressFindings()
	for _, m := range s.Machines {
		if r.o.Excludes(m) || m.Held != "" || m.InFlight {
			continue
		}
		found = append(append(found, checkPresence(p, m, nil)...), checkKubernetesNode(p, m, &PlanNode{})...)
		found = append(found, checkConvergence(p, m, &PlanNode{Stops: []release.Version{r.o.Target}})...)
	}
	if s.KubernetesErr != nil {
		found = append(found, finding.Find(finding.CodeKubernetesAPI, "", "the Kubernetes API does not respond: %v", s.KubernetesErr))
	}
	if len(s.controlPlanes()) == 0 {
		found = append(found, etcdFindings(nil, s.Etcd, r.o.MaxRaftLag)...)
	}
	return slices.Concat(found, withoutTwoMembers(p.healthFindings()), p.strangerFindings())
}

// NewRecord returns the first record of a node in this run.
func (r *Runner) NewRecord(m Machine) Record {
	record := Record{
		Cluster: r.o.Cluster, Node: m.Name, Run: r.runID(), Host: m.Host, Role: m.Running.Role, State: lifecycle.Pending, Since: time.Now().UTC(),
		Target: r.o.Target, Schematic: m.Running.Schematic, BootID: m.Running.BootID, UUID: m.Running.Facts.UUID,
		Inherited: ailments(m.Running),
	}
	if m.Kubernetes != nil {
		record.KubernetesName = m.Kubernetes.Name
	}
	return record
}

// Enter stores a transition of a node, and then changes its record.
func (r *Runner) Enter(ctx context.Context, record *Record, t lifecycle.Transition[Record]) error {
	n := node{r: r, record: *record}
	err := n.enter(ctx, t)
	*record = n.record
	return err
}

// Fail ends the upgrade of a node. If the reason is a Failure, the record also says what a person can do.
func (r *Runner) Fail(ctx context.Context, record *Record, reason error) error {
	n := node{r: r, record: *record}
	err := n.Fail(ctx, reason)
	*record = n.record
	return err
}

// Ended returns an error if the run was interrupted, or if one of the nodes has failed.
func (r *Runner) Ended(ctx context.Context, records []Record) error {
	if err := ctx.Err(); err != nil {
		return r.interrupted(err)
	}
	for _, n := range records {
		if n.State == lifecycle.Failed {
			return fmt.Errorf("cluster %s: %w: %s: %s: %s", r.o.Cluster, ErrFailed, n.Node, n.Message, n.Error)
		}
	}
	return nil
}

func (r *Runner) interrupted(err error) error {
	return fmt.Errorf("cluster %s: interrupted; continue it with `%s`: %w", r.o.Cluster, kinds.ResumeCommand(r.o.Cluster), err)
}
