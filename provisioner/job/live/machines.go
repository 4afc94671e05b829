package live

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

const bmcTimeout = 30 * time.Second

// Observer returns an observer with the current machines and holds of the state.
func (c *Cluster) Observer() (*observation.Observer, error) {
	known, err := machines.Load(c.State)
	o := c.Clients.Observer()
	o.Fleet, o.Known, o.State, o.Identify, o.Leases = c.Fleet, known, c.State, c.AskBMC, c.Leases
	return o, err
}

// listNodes implements observation.Observer.Nodes.
func (c *Cluster) listNodes(ctx context.Context, n inventory.Node, controlPlane string) ([]observation.Registration, error) {
	if c.KubeconfigFile == "" {
		return observation.ListNodes(ctx, c.Talos(n), controlPlane)
	}

	api, err := c.Kubernetes(ctx)
	if err != nil {
		return nil, err
	}

	objects, err := api.Nodes(ctx)

	return observation.RegistrationsOf(objects), err
}

// Observe observes one machine anew.
func (c *Cluster) Observe(ctx context.Context, t observation.Target) (*observation.Machine, error) {
	observer, err := c.Observer()
	if err != nil {
		return nil, err
	}
	return observer.One(ctx, t)
}

// AskBMC asks for the machine of a node. If its BMC does not answer, the machine must identify itself when the node is called.
func (c *Cluster) AskBMC(ctx context.Context, n inventory.Node) (bmc.Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, bmcTimeout)
	defer cancel()
	id, err := c.BMCs().Identify(ctx, n)
	if err != nil {
		c.Log.WarnContext(ctx, "the BMC does not report the identity of its machine", "node", n.ID(), "error", err)
	}
	return id, err
}

// NoBMC is for a call of Identify that only asks Talos.
func NoBMC(inventory.Node) bool { return true }

// Identify observes all nodes, and so finds out where each one is, and which are members. skipBMC may be nil.
func (c *Cluster) Identify(ctx context.Context, skipBMC func(inventory.Node) bool) error {
	observer, err := c.Observer()
	if err != nil {
		return err
	}
	nodes := c.Nodes()
	targets := make([]observation.Target, 0, len(nodes))
	for _, n := range nodes {
		targets = append(targets, observation.Target{Node: n, NoBMC: skipBMC != nil && skipBMC(n), Trusts: func(store.Node) bool { return true }})
	}
	observed, err := observer.Observe(ctx, targets...)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observed = make(map[string]*observation.Machine, len(observed))
	for _, m := range observed {
		c.observed[m.Node.ID()] = m
	}
	return err
}

// Machine returns what Identify has observed of a node, or nil.
func (c *Cluster) Machine(n inventory.Node) *observation.Machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.observed[n.ID()]
}

// AnyInstalled reports whether Identify has met an installation, or the state knows of one.
func (c *Cluster) AnyInstalled() bool {
	return slices.ContainsFunc(c.Nodes(), func(n inventory.Node) bool {
		m := c.Machine(n)
		return m != nil && (m.RunsConfig() || m.Known.Installed() != "")
	})
}

// NoteInstalled stores the installations that Identify has met.
func (c *Cluster) NoteInstalled(run string) error {
	c.mu.Lock()
	observed := slices.Collect(maps.Values(c.observed))
	c.mu.Unlock()
	return observation.Note(c.State, run, observed...)
}

// ConfirmMachine returns an error if the machine that answers is not proven to be the node. Its certificate only proves
// the cluster (I5).
func (c *Cluster) ConfirmMachine(n inventory.Node, facts identity.Facts) error {
	switch verdict := c.Fleet.Match(facts); {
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
