package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// CodeWrongMachine is not in package upgrade, because finding it needs the whole inventory.
const CodeWrongMachine upgrade.Code = "wrong-machine"

// identify reads from the state what BMCs have reported about the machines. It asks the BMC of a node if these facts and
// the inventory do not distinguish the machine from all others. If a BMC does not answer, the machine must identify
// itself when the node is called.
func (u *Upgrade) identify(ctx context.Context) error {
	nodes, err := u.State.Nodes("")
	if err != nil {
		return err
	}
	for _, n := range nodes {
		u.learn(n.Cluster+"/"+n.Name, n.Facts)
	}
	const parallel, timeout = 8, 30 * time.Second
	var group errgroup.Group
	group.SetLimit(parallel)
	for _, n := range u.members() {
		if n.BMC.Address == "" || slices.Contains(u.exclude, n.Name) || u.isUnique(n) {
			continue
		}
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			if _, err := u.powerState(ctx, n); err != nil {
				u.Log.WarnContext(ctx, "the BMC does not report which machine it has", "node", n.ID(), "error", err)
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	return ctx.Err()
}

// learn remembers what the BMC of a node reported.
func (u *Upgrade) learn(id string, facts identity.Facts) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.factsOfBMC[id] = facts
	u.fleet.Learn(id, facts)
}

// isUnique says whether the known facts about a node match its machine, and no other.
func (u *Upgrade) isUnique(n inventory.Node) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	facts, known := u.factsOfBMC[n.ID()]
	if !known {
		facts = n.Facts()
	}
	verdict := u.fleet.Match(facts)
	return verdict.Outcome == identity.Match && verdict.Name == n.ID()
}

// verifyBMC returns an error if the machine behind a node's BMC is not the node's (I1).
func (u *Upgrade) verifyBMC(n inventory.Node, facts identity.Facts) error {
	u.learn(n.ID(), facts)
	u.mu.Lock()
	fleet := u.fleet
	u.mu.Unlock()
	if _, refusal := fleet.Verify(n, facts); refusal != nil {
		return fmt.Errorf("%w: correct the serials or bmc.address in the inventory, or the cabling", refusal.Err)
	}
	return nil
}

// confirmMachine returns an error if the machine that answers is not proven to be the node. Its certificate only proves
// the cluster (I5).
func (u *Upgrade) confirmMachine(n inventory.Node, facts identity.Facts) error {
	u.mu.Lock()
	fleet := u.fleet
	u.mu.Unlock()
	switch verdict := fleet.Match(facts); {
	case verdict.Outcome == identity.Match && verdict.Name == n.ID():
		return nil
	case verdict.Outcome == identity.Match:
		return fmt.Errorf("the machine at %s is %s and not %s: %s", n.IP, verdict.Name, n.ID(), verdict.Reason)
	case verdict.Outcome == identity.Conflict:
		return fmt.Errorf("the machine at %s cannot be distinguished from others: %s", n.IP, verdict.Reason)
	}
	return fmt.Errorf("the machine at %s has serial %q, UUID %q and MACs %v, which belong to no node in the inventory", n.IP, facts.Serial, facts.UUID, facts.MACs)
}

// addIdentities adds a finding to a plan for each node whose machine is not proven to be the right one.
func (u *Upgrade) addIdentities(plan *upgrade.Plan) {
	for i := range plan.Nodes {
		p := &plan.Nodes[i]
		if p.Action != upgrade.ActionUpgrade {
			continue
		}
		n, known := u.findMember(func(n inventory.Node) bool { return n.Name == p.Node })
		u.mu.Lock()
		facts, seen := u.factsOfNode[p.Host]
		u.mu.Unlock()
		if !known || !seen {
			continue // the plan already says that the node does not answer
		}
		if err := u.confirmMachine(n, facts); err != nil {
			p.Findings = append(p.Findings, upgrade.Finding{
				Code: CodeWrongMachine, Blocks: upgrade.ScopeRun, Node: n.Name, Text: err.Error(),
				Hint: "correct ip, serial, uuid or mac of the node in the inventory; `provision inventory list` shows which values identify each node",
			})
		}
	}
}
