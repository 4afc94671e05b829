package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// Compare returns a plan that only shows what differs, and must not be carried out. It asks no BMC, so it is cheap
// enough to be repeated. The plan is empty if no node of the cluster is known to be installed. It records the
// installations that the state does not know yet.
func (u *Upgrade) Compare(ctx context.Context) (rollout.Plan, error) {
	if err := u.chooseTarget(ctx); err != nil {
		return rollout.Plan{}, err
	}
	u.NoBMC, u.compares = true, true
	if err := u.Identify(ctx); err != nil || !u.Live.AnyInstalled() {
		return rollout.Plan{}, err
	}
	if u.proposal == nil {
		u.noteNew(ctx)
		u.noteLayouts(ctx)
	}

	plan, err := u.plan(ctx)
	if err == nil && u.compared != nil && slices.ContainsFunc(plan.All(), needsAllConfigs) {
		u.compared = nil
		plan, err = u.plan(ctx)
	}

	return u.withUnlocated(plan), err
}

// needsAllConfigs reports whether a finding may only be there because a config was left out. A change of the cluster's secrets
// depends on what each member has, and only its config has the new digest of a pinned image.
func needsAllConfigs(f finding.Finding) bool {
	return f.Code == finding.CodeMemberLeftOut || f.Code == finding.CodeComponentImage
}

// CompareOnly makes Compare leave out the configs of all nodes but these. Unlike excluded nodes, the others still pass every
// check of their health and their versions, so the plan has the obstacles of the whole cluster.
func (u *Upgrade) CompareOnly(names map[string]bool) { u.compared = names }

func (u *Upgrade) isCompared(name string) bool { return u.compared == nil || u.compared[name] }

var errNotAsked = errors.New("it was not asked for that")

// needsDetails is false in a comparison, except for a control plane and for a node that would get another image.
func (u *Upgrade) needsDetails(host string) bool {
	n, _ := u.Live.MemberAt(host)
	m := u.Live.Machine(n)

	if !u.compares || m == nil || m.Running.Role != rollout.Worker {
		return true
	}

	seen, schematic := m.Running, u.desired(n).SchematicID
	hasOtherSchematic := schematic != "" && schematic != seen.Schematic
	needsUpgrade := seen.Version != u.target.String() || hasOtherSchematic || machines.RunsFromNetwork(seen)

	return u.kind().Version == kinds.TalosVersion && needsUpgrade
}

// reload reads the inventory and the machines of the state again. The plans of a comparison are of one moment, and share both.
func (u *Upgrade) reload(ctx context.Context) (*machines.Known, error) {
	load := func() (*machines.Known, error) { return machines.Load(u.State) }
	if u.compares {
		return memo.Ask(ctx, "the state", u.State, load)
	}

	u.Live.Reload(ctx)

	return load()
}
