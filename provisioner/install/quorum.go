package install

import (
	"context"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/internal/safety/observation"
	"github.com/talos-provision/provision/internal/safety/preflight"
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
func (n *node) awaitEtcdTurn(ctx context.Context) error {
	if !n.mustLeaveEtcd() {
		return nil
	}
	turn := n.c.etcdTurn(n.Cluster)
	if !n.hasEtcdTurn && !turn.TryAcquire(1) {
		if err := n.tell("waiting for its turn: control planes leave etcd one at a time"); err != nil {
			return err
		}
		if err := turn.Acquire(ctx, 1); err != nil {
			return err
		}
	}
	n.hasEtcdTurn = true
	var told *Failure
	_, err := n.watch(ctx, n.c.budgets().ReadyTimeout, func(ctx context.Context) (transition, error) {
		m, err := n.observe(ctx, observation.Target{Loss: true})
		if err != nil {
			return transition{}, err
		}
		_, refusals := preflight.Check(m, preflight.Reinstall, n.consent(m))
		i := slices.IndexFunc(refusals, func(r preflight.Refusal) bool { return failureOf(r).Cause == CauseEtcd })
		switch {
		case i < 0: // the preflight before the power cycle decides about the rest
			return transition{State: Pending}, nil
		case told != nil && told.Error() == failureOf(refusals[i]).Error():
			return transition{}, nil
		}
		told = failureOf(refusals[i])
		return transition{}, n.tell("waiting, because etcd still needs it: " + refusals[i].Text)
	}, func() (transition, error) { return transition{}, told })
	return err
}

// endEtcdTurn lets the next control plane leave.
func (n *node) endEtcdTurn() {
	if n.hasEtcdTurn {
		n.hasEtcdTurn = false
		n.c.etcdTurn(n.Cluster).Release(1)
	}
}

// etcdTurn returns the semaphore that lets one control plane of a cluster leave at a time.
func (c *Controller) etcdTurn(cluster string) *semaphore.Weighted {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.etcdTurns[cluster] == nil {
		c.etcdTurns[cluster] = semaphore.NewWeighted(1)
	}
	return c.etcdTurns[cluster]
}

// leaveEtcd is a step of powerCycle. It removes the node from etcd right before its power-off.
// After a crash it is repeated, finds no member, and is done (I8).
func leaveEtcd(ctx context.Context, n *node) (transition, error) {
	if err := n.permitCycle(ctx); err != nil {
		return transition{}, n.disarm(ctx, err)
	}
	if err := n.handOverVIP(ctx); err != nil {
		return transition{}, n.disarm(ctx, err)
	}
	by, err := n.removeMember(ctx)
	switch {
	case err != nil:
		return transition{}, n.disarm(ctx, failed(CauseEtcd, "%w; it was not powered off", err))
	case by == "":
		return transition{State: Armed, Step: stepPoweringOff, Message: "was not an etcd member; " + n.cycleWords()}, nil
	}
	return transition{State: Armed, Step: stepPoweringOff, Message: by + " removed it from etcd; " + n.cycleWords()}, nil
}

// removeMember lets another control plane remove the node from etcd. It returns that one's name, or "" if the
// node was no member.
func (n *node) removeMember(ctx context.Context) (by string, err error) {
	return n.permit.LeaveEtcd(ctx, func(m *observation.Machine) preflight.EtcdRemover { return n.c.adminOf(m.Node) })
}
