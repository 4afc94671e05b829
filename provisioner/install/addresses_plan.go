package install

import (
	"context"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machines"
)

// judgeAddresses warns of each node that a run would give an address that is in use. It holds none, because a machine
// that replaces a dead one may keep its address.
func (c *Controller) judgeAddresses(ctx context.Context, plan *Plan, known *machines.Known) {
	getsAddress := func(p PlanNode) bool { return p.Action == ActionInstall || p.Action == ActionConfigure }
	if !slices.ContainsFunc(plan.Nodes, getsAddress) {
		return
	}
	current := c.current()
	others := known.AddressUses(current.Nodes)
	if slices.ContainsFunc(plan.Nodes, func(p PlanNode) bool { return getsAddress(p) && p.Until.Installs() }) {
		others = append(others, c.configAddresses(ctx, current.of(plan.Cluster))...) // other clusters need other secrets
	}
	used := inventory.UsedAddresses(current.Nodes, others...)
	for i, p := range plan.Nodes {
		if !getsAddress(p) {
			continue
		}
		for _, f := range used.Conflicts(p.node) {
			plan.Nodes[i].Reason += "; " + f.Message // a run without confirmation only shows this
			plan.Nodes[i].Warnings = append(plan.Nodes[i].Warnings, f.Message+": "+f.Hint)
		}
	}
}

// configAddresses returns the addresses in the machine configs of some nodes. Validation reports a config that cannot be rendered.
func (c *Controller) configAddresses(ctx context.Context, nodes []inventory.Node) []inventory.AddressUse {
	uses := make([][]inventory.AddressUse, len(nodes))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, n := range nodes {
		group.Go(func() error {
			if ctx.Err() == nil {
				config, _, _ := c.configOf(n)
				uses[i] = config.AddressUses(n)
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	return slices.Concat(uses...)
}
