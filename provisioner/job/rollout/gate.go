package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// gate waits until nothing prevents the next task, and returns the plan with this task. It does not wait for a task that
// may not begin anyway, so that the steps "after" that are owed run at once.
func (e *rollout) gate(ctx context.Context) (plan Plan, err error) {
	r := e.Runner
	found, err := r.await(ctx, func() (found []finding.Finding, wait bool, err error) {
		if plan, err = e.planNext(ctx); err != nil {
			return nil, false, err
		}
		if len(plan.tasks) > 0 {
			err := r.mayBegin(ctx, plan.tasks[0])
			refused, is := errors.AsType[refusedError](err)
			if explained := is && refused.Code == approval.CodeUnapproved && len(plan.Blocked()) > 0; err != nil && !explained {
				return nil, false, err
			}
		}
		if found = plan.Blocked(); len(found) == 0 && len(plan.tasks) > 0 && !plan.Repairs() {
			found = r.health(ctx, plan.survey)
		}
		// A pod that prevents a drain may still end.
		return found, len(plan.tasks) == 0 && slices.ContainsFunc(plan.Nodes, heldByPods), nil
	})
	if err == nil && len(found) > 0 {
		err = Parked(r.o.Cluster, found)
	}
	return plan, err
}

// Gate waits until judge finds nothing in a survey, and the health check of Talos passes. It returns the findings
// that do not pass by themselves, or not in time.
func (r *Runner) Gate(ctx context.Context, judge func(Survey) ([]finding.Finding, error)) ([]finding.Finding, error) {
	return r.await(ctx, func() ([]finding.Finding, bool, error) {
		s, err := r.Survey(ctx)
		if err != nil {
			return nil, false, err
		}
		found, err := judge(s)
		if err == nil && len(found) == 0 {
			found = r.health(ctx, s)
		}
		return found, false, err
	})
}

// await calls look until it finds nothing and does not ask to wait, at most for the time of a gate. It returns at once
// if a finding cannot pass by itself. An event says what it waits for.
func (r *Runner) await(ctx context.Context, look func() (found []finding.Finding, wait bool, err error)) ([]finding.Finding, error) {
	deadline := time.Now().Add(r.o.Timeouts.Gate)
	for announced := map[finding.Code]bool{}; ; {
		found, wait, err := look()
		if err != nil {
			return nil, err
		}
		permanent := slices.ContainsFunc(found, func(f finding.Finding) bool { return !transient[f.Code] })
		if len(found) == 0 && !wait || permanent || time.Now().After(deadline) {
			return found, nil
		}
		if len(found) > 0 && !announced[found[0].Code] {
			announced[found[0].Code] = true
			if err := r.publish(ctx, store.Event{Run: r.runID(), Cluster: r.o.Cluster, State: string(lifecycle.Pending), Message: "waiting: " + textOf(found) + until(deadline), Hint: found[0].Hint}); err != nil {
				return nil, err
			}
		}
		if err := clock.Sleep(ctx, r.o.Timeouts.Poll); err != nil {
			return nil, err
		}
	}
}

// awaitHealthy waits until the cluster is healthy after the upgrade of a node.
func (n *node) awaitHealthy(ctx context.Context) error {
	n.told, n.toldAt = "", time.Time{}
	for deadline := time.Now().Add(n.r.o.Timeouts.Gate); ; {
		found, err := n.r.unhealthy(ctx, n.record.Node)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return n.r.tellSkips(ctx)
		}
		if late := time.Now().After(deadline); late && n.record.Repair {
			return Failure(VerdictUnfit, "the repair was applied, but has not helped: %s", textOf(found))
		} else if late {
			return Failure(VerdictUnfit, "the change was applied, but the cluster is not healthy: %s", textOf(found))
		}
		if err := n.bide(ctx, textOf(found), deadline); err != nil {
			return err
		}
	}
}

// unhealthy looks at the cluster after the change of a node. It ignores findings that the node cannot have caused.
func (r *Runner) unhealthy(ctx context.Context, node string) ([]finding.Finding, error) {
	plan, err := r.plan(ctx, node)
	if err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(plan.Blocked(), func(f finding.Finding) bool { return !transient[f.Code] && !strings.HasPrefix(string(f.Code), "etcd-") })
	if len(found) == 0 && !plan.Has(ActionResume) {
		found = r.health(ctx, plan.survey)
	}
	return found, nil
}

// health lets a control plane check the cluster. It skips the check if that could not pass, because a node is cordoned
// or not Ready.
func (r *Runner) health(ctx context.Context, s Survey) []finding.Finding {
	switch {
	case r.o.Software.kind().OneNode: // it has checks of its own, and its node may be dead or out of service
		return nil
	case r.o.NoHealth:
		return r.skipHealth("skipping Talos' health check because of --no-health")
	case r.o.NoDrain: // also without the flag, in the recovery of the only control plane
		return r.skipHealth("skipping Talos' health check, because this rollout does not use the Kubernetes API, as with --no-drain")
	}
	request, host := s.observation().HealthRequest(), ""
	request.OtherNodes, request.Once, request.Timeout = len(s.Strangers) > 0, true, min(4*r.o.Timeouts.Call, max(r.o.Timeouts.Gate, r.o.Timeouts.Call))
	for _, m := range s.Machines {
		switch k := m.Kubernetes; {
		case len(m.Running.Diagnostics) > 0: // checkConvergence has judged it
			return r.skipHealth("skipping Talos' health check, which cannot pass while " + m.Name + " has a diagnostic")
		case k == nil && m.Running.Kubernetes.Unregistered:
			request.OtherNodes = true // Kubernetes does not have the same nodes as Talos
		case k != nil && k.Ready && !k.Unschedulable:
		case m.InFlight: // the check follows when its turn ends
			return nil
		case k != nil && k.Unschedulable:
			return r.skipHealth("skipping Talos' health check, which cannot pass while " + m.Name + " is cordoned")
		default:
			return r.skipHealth("skipping Talos' health check, which cannot pass while " + m.Name + " is not Ready in Kubernetes")
		}
		if m.Running.Role == ControlPlane {
			host = m.Host
		}
	}
	if host == "" {
		return r.skipHealth("skipping Talos' health check, because the inventory has no control plane to run it")
	}
	switch err := r.o.Talos.Health(ctx, host, request, nil); {
	case errors.Is(err, talos.ErrNotSupported):
		return r.skipHealth("skipping Talos' health check, which " + host + " does not offer")
	case err != nil:
		f := finding.Find(finding.CodeHealth, "", "Talos' health check fails%s", strings.TrimPrefix(": "+err.Error(), ": "+talos.ErrUnhealthy.Error()))
		return []finding.Finding{f.About(r.o.Cluster, host)}
	case request.OtherNodes:
		return r.skipHealth("skipping the Kubernetes part of Talos' health check, because Kubernetes and the inventory have different nodes")
	}
	return nil
}

// skipHealth notes why the health check is skipped, and finds nothing.
func (r *Runner) skipHealth(message string) []finding.Finding {
	r.skips.LoadOrStore(message, false)
	return nil
}

// tellSkips publishes each reason for a skipped health check once. It is called when a gate has let the run pass,
// because a run that never begins leaves no events.
func (r *Runner) tellSkips(ctx context.Context) error {
	for message := range r.skips.Range {
		if !r.skips.CompareAndSwap(message, false, true) {
			continue
		}
		if err := r.publish(ctx, store.Event{Run: r.runID(), Cluster: r.o.Cluster, State: string(lifecycle.Pending), Message: fmt.Sprint(message)}); err != nil {
			return err
		}
	}
	return nil
}

// surveyEtcdNow only asks about etcd. It returns its state, and the reasons why it cannot lose the node now.
func (n *node) surveyEtcdNow(ctx context.Context) (verdict.Etcd, []finding.Finding, error) {
	r := n.r
	members, err := r.o.Members(ctx)
	if err != nil {
		return verdict.Etcd{}, nil, fmt.Errorf("list the nodes of %s: %w", r.o.Cluster, err)
	}
	s := Survey{Machines: make([]Machine, len(members))}
	for i, m := range members {
		s.Machines[i].Member = m
	}
	r.rememberRoles(s.Machines)
	for i := range s.Machines {
		// A process that continues a run has not seen all nodes yet, but must know all control planes.
		if m := &s.Machines[i]; m.Running.Role == "" {
			m.Running = r.inspect(ctx, m.Host)
		}
	}
	r.rememberRoles(s.Machines)
	c := r.newSweep(members)
	c.ReadEtcd(ctx)
	s.Etcd = c.Etcd
	if n.record.Disruption == DisruptionTrial && r.hasApproved(n.record.Node, n.record.UUID, approval.QuorumRepair) {
		return s.Etcd, nil, nil
	}
	if n.record.Repair {
		return s.Etcd, quorumFindings(s, r.o.Cluster, n.record.Node, r.inspect(ctx, n.record.Host), n.record.Disruption == DisruptionReboot, r.o.MaxRaftLag), nil
	}
	return s.Etcd, s.findEtcdProblems(r.o.Cluster, r.o.MaxRaftLag), nil
}

// textOf joins findings for an error or an event.
func textOf(found []finding.Finding) string { return strings.Join(textsOf(found), "; ") }

func textsOf(found []finding.Finding) []string {
	texts := make([]string, 0, len(found))
	for _, f := range found {
		if f.Code == finding.CodeHookFailed { // its text names the node
			f.Node = ""
		}
		texts = append(texts, strings.TrimSpace(f.Node+" "+f.Text))
	}
	return texts
}

// until ends the message of a wait with its deadline.
func until(deadline time.Time) string { return guard.Until(deadline) }
