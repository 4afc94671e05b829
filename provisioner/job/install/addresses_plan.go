package install

import (
	"context"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// holdAddressTakers holds each node whose machine config has the ip of another node that is running, and would cut it off.
// Nodes that are reinstalled together may exchange their addresses.
func (pl *planner) holdAddressTakers(ctx context.Context, plan *Plan) {
	owners := map[string]string{}
	for _, n := range pl.env.current().of(plan.Cluster) {
		owners[n.IP] = n.Name
	}
	for _, p := range plan.Nodes {
		if p.getsConfig() {
			delete(owners, p.node.IP)
		}
	}
	for i, p := range plan.Nodes {
		if !p.getsConfig() {
			continue
		}
		for _, use := range p.config.AddressUses(p.node) {
			address := use.Address.String()
			taken := use.Kind == inventory.AddressConfig && owners[address] != "" && address != p.host
			if taken && pl.env.opts.Prober.Probe(ctx, address).State == talos.Configured {
				f := held(api.CauseMachineConfig, "its machine config has the address %s, at which %s is running", address, owners[address])
				plan.Nodes[i] = p.refuseConfig(f, "correct the address in its machine config or its patches, or the ip in the node files")
			}
		}
	}
}

// judgeAddresses warns of each node that a run would give an address that is in use. It holds none, because a machine
// that replaces a dead one may keep its address.
func (pl *planner) judgeAddresses(ctx context.Context, plan *Plan, known *machines.Known) {
	getsAddress := func(p PlanNode) bool { return p.Action == api.ActionInstall || p.Action == api.ActionConfigure }
	if !slices.ContainsFunc(plan.Nodes, getsAddress) {
		return
	}
	current := pl.env.current()
	others := known.AddressUses(current.Nodes)
	if slices.ContainsFunc(plan.Nodes, func(p PlanNode) bool { return getsAddress(p) && p.Until.Installs() }) {
		others = append(others, pl.configAddresses(ctx, current.of(plan.Cluster))...) // other clusters need other secrets
	}
	used := inventory.UsedAddresses(current.Nodes, others...)
	for i, p := range plan.Nodes {
		if !getsAddress(p) {
			continue
		}
		if p.Until.NeedsAccess() && pl.env.mayChangeAddress(p.node, p.config) {
			plan.Nodes[i].Warnings = append(plan.Nodes[i].Warnings, "it has no ip, and "+adviseReservation(p.node, ""))
		}
		for _, f := range used.Conflicts(p.node) {
			plan.Nodes[i].Reason += "; " + f.Message // a run without confirmation only shows this
			plan.Nodes[i].Warnings = append(plan.Nodes[i].Warnings, f.Message+": "+f.Hint)
		}
	}
}

// configAddresses returns the addresses in the machine configs of some nodes. Validation reports a config that cannot be rendered.
func (pl *planner) configAddresses(ctx context.Context, nodes []inventory.Node) []inventory.AddressUse {
	uses := make([][]inventory.AddressUse, len(nodes))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, n := range nodes {
		group.Go(func() error {
			if ctx.Err() == nil {
				config, _, _ := pl.env.configOf(n)
				uses[i] = config.AddressUses(n)
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	return slices.Concat(uses...)
}
