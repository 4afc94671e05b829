package session

import (
	"context"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// Heard returns the result of work that knows no context. After a signal, it returns at once and leaves the
// work to itself. Therefore the work must not change anything.
func Heard[T any](a *App, work func() T) (result T, err error) {
	done := make(chan T, 1)
	go func() { done <- work() }()
	select {
	case result = <-done:
		return result, nil
	case <-a.interrupted:
		return result, context.Canceled
	}
}

// ReadInventory reads the whole inventory, and returns what is wrong in it.
func ReadInventory(a *App, c settings.File) (*inventory.Tree, inventory.Findings, error) {
	if err := checkDaemonCommit(a); err != nil {
		return nil, nil, err
	}
	warnOfStaleClone(a, &c)
	type read struct {
		tree     *inventory.Tree
		findings inventory.Findings
		err      error
	}
	r, err := Heard(a, func() (r read) {
		r.tree, r.findings, r.err = inventory.Load(c.Inventory)
		if r.err == nil {
			r.findings = append(r.findings, c.PowerDrivers.CheckNodes(r.tree.Nodes)...)
		}
		return r
	})
	if r.err != nil {
		err = ExitWith(ExitUsage, r.err.Error())
	}
	if err == nil {
		for i, n := range r.tree.Nodes {
			r.tree.Nodes[i].BMC.CAFile = FindHostFile(a, n.BMC.CAFile)
		}
		warnOfWorkingTree(context.Background(), a, c.Inventory, r.tree.Nodes)
	}
	return r.tree, r.findings, err
}

// ConfigsOf returns the source that a job has for the machine configs. With another registry, each would be rendered again.
func ConfigsOf(c *settings.File) machineconfig.Source {
	return machineconfig.Source{Inventory: c.Inventory, Registry: c.Upgrade.Registry}
}

// CheckMachineConfigs reads the machine configs of nodes, and returns what is wrong in them.
func CheckMachineConfigs(a *App, c settings.File, nodes []inventory.Node) (inventory.Findings, error) {
	log, err := a.Logger()
	if err != nil {
		return nil, err
	}
	return Heard(a, func() inventory.Findings {
		reviewer := machineconfig.Reviewer{Log: log, WithoutSecrets: a.Flags.Validates || a.Flags.Compares, NoExec: a.Flags.NoExec}
		return reviewer.Check(ConfigsOf(&c), nodes)
	})
}
