package install

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	health "github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// withSecrets holds a node that none of the running control planes would admit. That happens while the inventory is ahead of them
// in a rotation, or behind them after one.
func (p PlanNode) withSecrets(running runningSecrets) PlanNode {
	subject := advice.Subject{Cluster: p.node.Cluster}
	admits := func(config machineconfig.Config) bool { return compare.JoinObstacle(p.config, config) == "" }
	switch {
	case !p.getsConfig(), slices.ContainsFunc(running.configs, admits):
		return p
	case len(running.configs) > 0:
		f := held(api.CauseMachineConfig, "it must not join, because its machine config has a different %s than the control planes run",
			compare.JoinObstacle(p.config, running.configs[0]))
		if compare.RotatedSince(running.configs[0], p.config) {
			return p.refuseConfig(f, health.RotatedSecretsHint.For(subject))
		}
		return p.refuseConfig(f, advice.Format("pull if this checkout is outdated; if a rotation is unfinished, %s continues it, and --revert takes it back; otherwise fix its secretsBundle or its patches", advice.Rotate.OnCluster()).For(subject))
	case running.rejected:
		return p.refuseConfig(held(api.CauseMachineConfig, "it could not join, because all control planes that stay reject the inventory's credentials"), health.RotatedTalosCAHint.For(subject))
	}
	return p
}

func (p PlanNode) refuseConfig(f *Failure, hint string) PlanNode {
	f.Hint = hint
	p.Destroys = nil
	p.MayBeInUse = false
	return p.refuse(f)
}

// adviseOnOutdatedSecrets replaces the advice to wipe the nodes, if all of them reject the inventory's credentials.
func adviseOnOutdatedSecrets(plan *Plan, observed map[string]*observation.Machine) {
	var seen health.Observation
	for _, m := range observed {
		if !m.InOtherCluster() {
			seen.Nodes = append(seen.Nodes, health.Node{Talos: m.Running})
		}
	}
	if !seen.AllReject() {
		return
	}
	for i, p := range plan.Nodes {
		m := observed[p.node.ID()]
		if p.Cause == api.CauseConfigured && !p.Reinstall && m != nil && m.Running.WrongPKI && !m.InOtherCluster() {
			f := held(p.Cause, "it rejects the inventory's credentials, as all nodes do")
			f.Hint = health.RotatedTalosCAHint.For(advice.Subject{Cluster: p.Cluster})
			plan.Nodes[i] = p.refuse(f)
		}
	}
}

// runningSecrets is what the control planes of a cluster have answered.
type runningSecrets struct {
	configs []machineconfig.Config
	// rejected is true if all of them have another Talos CA.
	rejected bool
}

// readControlPlaneConfigs leaves out those that cannot be read, as readVersions does.
func (pl *planner) readControlPlaneConfigs(ctx context.Context, controlPlanes []nodeAt) runningSecrets {
	ctx, cancel := context.WithTimeout(ctx, versionsTimeout)
	defer cancel()
	configs := make([]machineconfig.Config, len(controlPlanes))
	var rejecting atomic.Int64
	var asking sync.WaitGroup
	for i, cp := range controlPlanes {
		admin := pl.env.adminOf(cp.node)
		asking.Go(func() {
			if active, _, err := admin.Configs(ctx, cp.host); err == nil {
				configs[i], _ = machineconfig.Parse(active)
			} else if errors.Is(err, talos.ErrWrongPKI) {
				rejecting.Add(1)
			}
		})
	}
	asking.Wait()
	return runningSecrets{
		configs:  slices.DeleteFunc(configs, func(config machineconfig.Config) bool { return config.Data() == nil || !config.ControlPlane() }),
		rejected: len(controlPlanes) > 0 && int(rejecting.Load()) == len(controlPlanes),
	}
}

// judgeSharedSecrets keeps a copy of another cluster's secrets from becoming a cluster. One that runs already gets a warning,
// and only no control plane that could join the other's etcd.
func (pl *planner) judgeSharedSecrets(plan *Plan, known *machines.Known, answers bool) {
	current := pl.env.current()
	if len(current.of(plan.Cluster)) == len(current.Nodes) {
		return
	}
	identities := current.readIdentities()
	own := identities[plan.Cluster]
	for _, other := range slices.Sorted(maps.Keys(identities)) {
		shared := own.DescribeShared(identities[other])
		if other == plan.Cluster || shared == "" {
			continue
		}
		text := fmt.Sprintf("the clusters %s and %s have the same %s", plan.Cluster, other, shared)
		runs := answers || current.isInstalled(plan.Cluster, known)
		merges := own.JoinsEtcdOf(identities[other]) && current.isInstalled(other, known)
		for i, p := range plan.Nodes {
			switch {
			case !p.getsConfig():
			case !runs:
				plan.Nodes[i] = p.refuseConfig(held(api.CauseMachineConfig, "%s", text), rotation.SharedHint)
			case merges && p.config.ControlPlane():
				plan.Nodes[i] = p.refuseConfig(held(api.CauseMachineConfig, "%s", text), "first turn the discovery service off in one of them, and apply that change")
			default:
				plan.Nodes[i].Warnings = append(plan.Nodes[i].Warnings, text)
			}
		}
	}
}

// isInstalled reports whether the state knows an installed node of a cluster.
func (i Inventory) isInstalled(cluster string, known *machines.Known) bool {
	return slices.ContainsFunc(known.FindAll(i.of(cluster)), machines.Found.InstalledInCluster)
}

// readIdentities reads one control plane of each cluster. It leaves out a cluster whose secrets this host cannot read.
func (i Inventory) readIdentities() map[string]rotation.Identity {
	identities := map[string]rotation.Identity{}
	failures := map[string]int{}
	const maxFailures = 3 // each may run sops in vain
	for _, n := range i.Nodes {
		if _, read := identities[n.Cluster]; read || n.MachineType() == "worker" || failures[n.Cluster] == maxFailures {
			continue
		}
		if config, has, err := i.Configs.Render(n); err != nil {
			failures[n.Cluster]++
		} else if has && config.ControlPlane() {
			identities[n.Cluster] = config.Identity()
		}
	}
	return identities
}
