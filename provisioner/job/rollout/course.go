package rollout

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// courses are the state machines of a task. Each state has a handler, except those in which a node ends.
var courses = map[Disruption]map[lifecycle.State]handler{
	DisruptionReboot: {
		lifecycle.Gated:      recordWorkloadsFirst(guarded(ifEvictable(cordon, lifecycle.Cordoned))),
		lifecycle.Cordoned:   guarded(thenProbe(ifEvictable(drain, lifecycle.Drained))),
		lifecycle.Drained:    whileHealthy(apply(lifecycle.Upgrading, "ready to reboot")),
		lifecycle.Upgrading:  whileHealthy(orderReboot),
		lifecycle.Rebooting:  awaitReboot,
		lifecycle.Verifying:  verifyReboot,
		lifecycle.Uncordoned: finish,
	},
	DisruptionNone: {
		lifecycle.Gated:     recordWorkloadsFirst(probeFirst(awaitEtcd)),
		lifecycle.Upgrading: guarded(apply(lifecycle.Verifying, "waiting for the node to report the change")),
		lifecycle.Verifying: verifyInPlace,
	},
	DisruptionTrial: {
		lifecycle.Gated:      restarting(recordWorkloadsFirst(awaitEtcd)),
		lifecycle.Upgrading:  restarting(watching(guarded(beginTrial))),
		lifecycle.Verifying:  restarting(endTrial),
		lifecycle.Uncordoned: finish,
	},
	DisruptionRemoval: {
		lifecycle.Gated:    guarded(cordon),
		lifecycle.Cordoned: guarded(drain),
		lifecycle.Drained:  guarded(leave),
	},
}

// apply returns a handler that lets the kind change the node, and then goes to a state.
func apply(then lifecycle.State, message string) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		w := &Work{n: n, next: &transition{State: then, Step: lifecycle.Step(n.record.Component), Message: message}}
		err := n.change().Apply(ctx, w)
		if w.objection != nil {
			return n.stopFor(ctx, w.objection)
		}
		return *w.next, err
	}
}

// awaitEtcd lets a task without a reboot begin. A control plane is only changed while every member of etcd is healthy.
func awaitEtcd(ctx context.Context, n *node) (transition, error) {
	if n.record.Role == ControlPlane {
		found, err := n.r.await(ctx, func() ([]finding.Finding, bool, error) {
			_, found, err := n.surveyEtcdNow(ctx)
			return withoutTwoMembers(found), false, err
		})
		if err == nil && len(found) > 0 {
			err = Failure(VerdictUnfit, "etcd is not healthy: %s", textOf(found))
		}
		if err != nil {
			return transition{}, err
		}
	}
	return guarded(func(context.Context, *node) (transition, error) {
		return transition{State: lifecycle.Upgrading, Step: lifecycle.Step(n.record.Component), Message: n.action()}, nil
	})(ctx, n)
}

// action says what a task without a reboot is doing.
func (n *node) action() string {
	switch {
	case n.record.Component == componentRotation:
		return "verifying the pass"
	case n.r.o.Software.kind().Configures:
		return "applying " + n.record.part()
	case n.r.o.Software == SoftwareDefrag:
		return "defragmenting its etcd member"
	case n.r.o.Software == SoftwareWipe:
		return "identifying its disks again"
	}
	return "installing " + n.record.part()
}

// withoutTwoMembers is for changes that take no node down. They are safe with two members of etcd.
func withoutTwoMembers(found []finding.Finding) []finding.Finding {
	return slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Code == finding.CodeEtcdTwo })
}

// verifyInPlace ends a task without a reboot.
func verifyInPlace(ctx context.Context, n *node) (transition, error) {
	if err := n.awaitUnlessReverted(ctx, n.verifyChange); err != nil {
		return transition{}, err
	}
	return finish(ctx, n)
}

// verifyChange waits until the node reports its change, and passes the probes.
func (n *node) verifyChange(ctx context.Context) error {
	if err := n.change().Verify(ctx, &Work{n: n}); err != nil {
		return err
	}
	return n.awaitProbes(ctx)
}

// leave ends the task of a node that does not come back. No check follows, because the cluster has lost a node on purpose.
func leave(ctx context.Context, n *node) (transition, error) {
	w := &Work{n: n}
	for _, do := range []func(context.Context, *Work) error{n.r.kind.Apply, n.r.kind.Verify} {
		if err := do(ctx, w); err != nil {
			return transition{}, err
		}
	}
	_, err := n.r.runAfterHooks(ctx, n.record.Node)
	n.over = err == nil
	return transition{State: lifecycle.Pending, Message: n.record.fill(n.r.o.Software.kind().Finished), Change: func(r *Record) { r.Cordoned = false }}, err
}

// finish ends the hooks around the node, and waits until the cluster is healthy with it.
func finish(ctx context.Context, n *node) (transition, error) {
	if _, err := n.r.runAfterHooks(ctx, n.record.Node); err != nil {
		return transition{}, err
	}
	if err := n.awaitFit(ctx); err != nil {
		return transition{}, err
	}
	n.noteCoverage(ctx)
	if n.over = true; n.record.More {
		return transition{State: lifecycle.Gated, Message: "runs " + n.record.part()}, nil
	}
	return n.upgraded(), nil
}

// awaitFit waits until the cluster is healthy, the node's workloads are back and the user's checks pass, unless a
// further repair must come first.
func (n *node) awaitFit(ctx context.Context) error {
	if more, err := n.endRepair(ctx); more || err != nil {
		return err
	}
	return n.awaitUnlessReverted(ctx, func(ctx context.Context) error {
		if err := n.awaitHealthy(ctx); err != nil {
			return err
		}
		if err := n.requireWorkloads(ctx); err != nil {
			return err
		}
		return n.checkAfter(ctx)
	})
}

// upgraded returns the transition that ends the work on a node, at least until the next stop.
func (n *node) upgraded() transition {
	message := n.r.o.Software.kind().Finished
	if n.r.o.Software == SoftwareTalos && n.record.Target.Compare(n.record.From) < 0 {
		message = "downgraded from {from} to {to}"
	}
	if n.record.Recovers {
		message = "recovered: it runs {to} from its disk"
	}
	return transition{State: lifecycle.Upgraded, Message: n.record.fill(message), Change: func(r *Record) {
		r.Verdict = VerdictUpgraded
		r.Workloads = nil
	}}
}
