package cli

import (
	"context"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// heard returns the result of work that knows no context. After a signal, it returns at once and leaves the
// work to itself. Therefore the work must not change anything.
func heard[T any](a *app, work func() T) (result T, err error) {
	done := make(chan T, 1)
	go func() { done <- work() }()
	select {
	case result = <-done:
		return result, nil
	case <-a.interrupted:
		return result, context.Canceled
	}
}

// readInventory reads the whole inventory, and returns what is wrong in it.
func (a *app) readInventory(c settings.File) (*inventory.Tree, inventory.Findings, error) {
	if err := a.checkDaemonCommit(); err != nil {
		return nil, nil, err
	}
	a.warnOfStaleClone(&c)
	type read struct {
		tree     *inventory.Tree
		findings inventory.Findings
		err      error
	}
	r, err := heard(a, func() (r read) {
		r.tree, r.findings, r.err = inventory.Load(c.Inventory)
		if r.err == nil {
			r.findings = append(r.findings, c.PowerDrivers.CheckNodes(r.tree.Nodes)...)
		}
		return r
	})
	if r.err != nil {
		err = &statusError{exitUsage, r.err.Error()}
	}
	if err == nil {
		for i, n := range r.tree.Nodes {
			r.tree.Nodes[i].BMC.CAFile = a.findHostFile(n.BMC.CAFile)
		}
		a.warnOfWorkingTree(context.Background(), c.Inventory, r.tree.Nodes)
	}
	return r.tree, r.findings, err
}

// checkMachineConfigs reads the machine configs of nodes, and returns what is wrong in them.
func (a *app) checkMachineConfigs(c settings.File, nodes []inventory.Node) (inventory.Findings, error) {
	log, err := a.logger()
	if err != nil {
		return nil, err
	}
	return heard(a, func() inventory.Findings {
		reviewer := machineconfig.Reviewer{Log: log, WithoutSecrets: a.flags.validates || a.flags.compares, NoExec: a.flags.noExec}
		return reviewer.Check(machineconfig.Source{Inventory: c.Inventory}, nodes)
	})
}
