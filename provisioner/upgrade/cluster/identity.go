package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/internal/observation"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// CodeWrongMachine is found in this package, because finding it needs the whole inventory.
const CodeWrongMachine upgrade.Code = upgrade.CodeWrongMachine

// observer returns an observer with the present machines and holds of the state.
func (u *Upgrade) observer() (*observation.Observer, error) {
	known, err := machines.Load(u.State)
	o := u.clients.Observer()
	o.Fleet, o.Known, o.State, o.Identify, o.Leases = u.fleet, known, u.State, u.askBMC, u.Leases
	return o, err
}

const (
	probeTimeout = 5 * time.Second
	bmcTimeout   = 30 * time.Second
)

// askBMC asks for the machine of a node. If its BMC does not answer, the machine must identify itself when the node is
// called.
func (u *Upgrade) askBMC(ctx context.Context, n inventory.Node) (bmc.Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, bmcTimeout)
	defer cancel()
	id, err := u.bmcs().Identify(ctx, n)
	if err != nil {
		u.Log.WarnContext(ctx, "the BMC does not report the identity of its machine", "node", n.ID(), "error", err)
	}
	return id, err
}

// identify observes the nodes of the cluster, and so finds out where each one is, and which are members.
func (u *Upgrade) identify(ctx context.Context) error {
	observer, err := u.observer()
	if err != nil {
		return err
	}
	nodes := u.listed()
	targets := make([]observation.Target, 0, len(nodes))
	for _, n := range nodes {
		targets = append(targets, observation.Target{Node: n, NoBMC: u.noBMC || slices.Contains(u.exclude, n.Name), Trusts: func(store.Node) bool { return true }})
	}
	observed, err := observer.Observe(ctx, targets...)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.observed = make(map[string]*observation.Machine, len(observed))
	for _, m := range observed {
		u.observed[m.Node.ID()] = m
	}
	return err
}

// anyInstalled reports whether identify has met an installation, or the state knows of one.
func (u *Upgrade) anyInstalled() bool {
	return slices.ContainsFunc(u.listed(), func(n inventory.Node) bool {
		m := u.machineOf(n)
		return m != nil && (m.RunsConfig() || m.Known.Installed() != "")
	})
}

// anyRunsAnother reports whether identify has met another version of Talos than the target.
func (u *Upgrade) anyRunsAnother() bool {
	return slices.ContainsFunc(u.listed(), func(n inventory.Node) bool {
		m := u.machineOf(n)
		return m != nil && m.RunsConfig() && m.Running.Version != u.target.String()
	})
}

// machineOf returns what identify has observed of a node, or nil.
func (u *Upgrade) machineOf(n inventory.Node) *observation.Machine {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.observed[n.ID()]
}

// noteInstalled stores the installations that identify has met.
func (u *Upgrade) noteInstalled(run string) error {
	u.mu.Lock()
	observed := slices.Collect(maps.Values(u.observed))
	u.mu.Unlock()
	return observation.Note(u.State, run, observed...)
}

// confirmMachine returns an error if the machine that answers is not proven to be the node. Its certificate only proves
// the cluster (I5).
func (u *Upgrade) confirmMachine(n inventory.Node, facts identity.Facts) error {
	switch verdict := u.fleet.Match(facts); {
	case verdict.Outcome == identity.Match && verdict.Name == n.ID():
		return nil
	case verdict.Outcome == identity.Match:
		return fmt.Errorf("the machine at %s is %s and not %s: %s", n.IP, verdict.Name, n.ID(), verdict.Reason)
	case verdict.Outcome == identity.Conflict:
		return fmt.Errorf("the machine at %s cannot be distinguished from others: %s", n.IP, verdict.Reason)
	case facts.NodeID != "":
		return fmt.Errorf("the Talos at %s has the node ID %s, which belongs to no node in the inventory", n.IP, facts.NodeID)
	case facts.Empty():
		return fmt.Errorf("the Talos at %s reports no serial, UUID, MAC or node ID, so it is unknown whether it is %s", n.IP, n.ID())
	}
	return fmt.Errorf("the machine at %s has serial %q, UUID %q and MACs %v, which belong to no node in the inventory", n.IP, facts.Serial, facts.UUID, facts.MACs)
}

// addIdentities adds a finding to a plan for each node whose machine is not proven to be the right one.
func (u *Upgrade) addIdentities(plan *upgrade.Plan) {
	for i := range plan.Nodes {
		p := &plan.Nodes[i]
		// Hardware may need its BMC to be told from others, so it is only checked before it changes.
		listed, _ := u.member(p.Node) // findMember tells if it is gone
		byNodeID := listed.NodeID != "" && (p.Action == upgrade.ActionUpgrade || p.Action == upgrade.ActionDone)
		if !byNodeID && (u.noBMC || p.Action != upgrade.ActionUpgrade) {
			continue
		}
		n, known := u.findMember(func(n inventory.Node) bool { return n.Name == p.Node })
		u.mu.Lock()
		facts, seen := u.factsOfNode[p.Host]
		u.mu.Unlock()
		if !known || !seen {
			continue // the plan already says that the node does not answer
		}
		err := u.confirmMachine(n, facts)
		if m := u.machineOf(n); err == nil && m != nil && m.Conflict != "" {
			err = errors.New(m.Conflict)
		}
		if err != nil {
			f := upgrade.Find(CodeWrongMachine, n.Name, "%v", err)
			f.Hint = cmp.Or(observation.NodeIDHint(n, facts), f.Hint)
			p.Findings = append(p.Findings, f)
		}
	}
}
