package install

import (
	"context"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// A control plane that is reinstalled loses its copy of the cluster's data. Therefore another one
// removes it from etcd first, and only if etcd keeps its quorum without it (I13). The checks are
// the same as for an upgrade. One control plane of a cluster is reinstalled at a time.

// mustLeaveEtcd reports whether the node is a control plane that must be wiped, and nobody accepted
// the loss of the cluster's data.
func (n *node) mustLeaveEtcd() bool {
	return n.reinstall && n.controlPlane && !n.acceptsDataLoss()
}

// awaitEtcdTurn waits until the node is the only control plane of its cluster that leaves, and etcd
// can do without it.
func (idn *identification) awaitEtcdTurn(ctx context.Context) error {
	n := idn.node

	if !n.mustLeaveEtcd() {
		return nil
	}
	turn := n.env.active.etcdTurn(n.Cluster)
	if !idn.turns.hasEtcdTurn && !turn.TryAcquire(1) {
		if err := n.tell("waiting for its turn: control planes leave etcd one at a time"); err != nil {
			return err
		}
		if err := turn.Acquire(ctx, 1); err != nil {
			return err
		}
	}
	idn.turns.hasEtcdTurn = true
	var told *Failure
	_, err := n.watch(ctx, n.env.budgets().ReadyTimeout, func(ctx context.Context) (transition, error) {
		m, err := n.observe(ctx, observation.Target{Loss: true})
		if err != nil {
			return transition{}, err
		}
		_, refusals := preflight.Check(m, preflight.Reinstall, idn.permits.consent(m))
		i := slices.IndexFunc(refusals, func(r preflight.Refusal) bool { return failureOf(r).Cause == api.CauseEtcd })
		switch {
		case i < 0: // the preflight before the power cycle decides about the rest
			return transition{State: lifecycle.Pending}, nil
		case told != nil && told.Error() == failureOf(refusals[i]).Error():
			return transition{}, nil
		}
		told = failureOf(refusals[i])
		return transition{}, n.tell("waiting, because etcd still needs it: " + refusals[i].Text)
	}, func() (transition, error) { return transition{}, told })
	return err
}

// endEtcdTurn lets the next control plane leave.
func (tn *turns) endEtcdTurn() {
	if tn.hasEtcdTurn {
		tn.hasEtcdTurn = false
		tn.node.env.active.etcdTurn(tn.node.Cluster).Release(1)
	}
}

// etcdTurn returns the semaphore that lets one control plane of a cluster leave at a time.
func (an *activeNodes) etcdTurn(cluster string) *semaphore.Weighted {
	an.mu.Lock()
	defer an.mu.Unlock()
	if an.etcdTurns[cluster] == nil {
		an.etcdTurns[cluster] = semaphore.NewWeighted(1)
	}
	return an.etcdTurns[cluster]
}

// leaveEtcd is a step of the power cycle. It removes the node from etcd right before its power-off.
// After a crash it is repeated, finds no member, and is done (I8).
func (pc *powerCycle) leaveEtcd(ctx context.Context) (transition, error) {
	if err := pc.permits.permitCycle(ctx); err != nil {
		return transition{}, pc.bmc.disarm(ctx, err)
	}
	if err := pc.handOverVIP(ctx); err != nil {
		return transition{}, pc.bmc.disarm(ctx, err)
	}
	by, err := pc.permits.removeMember(ctx)
	switch {
	case err != nil:
		return transition{}, pc.bmc.disarm(ctx, failed(api.CauseEtcd, "%w; it was not powered off", err))
	case by == "":
		return transition{State: lifecycle.Armed, Step: stepPoweringOff, Message: "was not an etcd member; " + pc.cycleWords()}, nil
	}
	return transition{State: lifecycle.Armed, Step: stepPoweringOff, Message: by + " removed it from etcd; " + pc.cycleWords()}, nil
}

// removeMember lets another control plane remove the node from etcd. It returns that one's name, or "" if the
// node was no member.
func (pm *permits) removeMember(ctx context.Context) (by string, err error) {
	return pm.permit.LeaveEtcd(ctx, func(m *observation.Machine) preflight.EtcdRemover { return pm.node.env.adminOf(m.Node) })
}
