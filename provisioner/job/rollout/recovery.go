package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A recovery is the repair of a node that cannot boot the Talos that an upgrade has installed. It is planned as if the node
// still ran its previous version, and begins with a network boot. The installer then makes the booted version the default.
// A rollback would do that too, but a second one after an interruption would undo the first.

// recoveryChecks are those of nodeChecks that need no answer of the node.
var recoveryChecks = []nodeCheck{checkPath, checkCompatibility, checkStops, checkSchematic, checkAPI, chooseInstaller, checkNetBoot, checkRepair}

func (p planner) selectChecks(m Machine) []nodeCheck {
	if m.recovers {
		return recoveryChecks
	}
	return p.Software.checks()
}

// isLost reports whether a node has not come back from an upgrade, in a rollout that can boot it from the network.
func (r *Runner) isLost(m Machine) bool {
	return r.o.NetBoot != nil && m.Fallback != nil && !m.Running.Reached && m.Running.State != talos.Configured
}

// findRecoveries marks the nodes whose turn is a recovery.
func (r *Runner) findRecoveries(s Survey) {
	for i := range s.Machines {
		m := &s.Machines[i]
		if m.Last.Recovers { // the inventory may still have the schematic that has failed
			m.Schematic, m.SchematicContent = m.Last.Schematic, nil
		}
		isAtWork := m.Kubernetes != nil && m.Kubernetes.Ready
		isNext := !m.InFlight && m.Held == "" && !r.o.Excludes(*m)
		if !r.isLost(*m) || isAtWork || !isNext || !r.mayRepair(*m) {
			continue
		}
		before := m.Fallback
		m.repair, m.recovers = true, true
		m.Running.Version, m.Running.Schematic, m.Running.Facts.UUID = before.Version, before.Schematic, before.UUID
		followsInventory := r.o.Wanted != nil
		if sameVersion(before.Version, r.o.Target) && before.Schematic != "" && !followsInventory {
			m.Schematic, m.SchematicContent = before.Schematic, nil
		}
	}
}

// requireStillLost stops a recovery whose node has booted its disk meanwhile, as after a power cut. A recovery has none of the
// guards for a working node, and an older etcd may not open the data of a newer one.
func (n *node) requireStillLost(ctx context.Context) error {
	if !n.record.Recovers {
		return nil
	}

	seen := n.r.inspect(ctx, n.record.Host)
	runsOther := seen.Version != "" && !sameVersion(seen.Version, n.record.Target)
	runsFromDisk := seen.Cmdline != "" && machines.DescribeBoot(seen, nil).Source == record.FromDisk

	if isBack := runsOther || (runsFromDisk && n.needsNetBoot()); !seen.Reached || !isBack {
		return nil
	}

	abandon := advice.Resume.Of(n.r.o.Cluster).With("--abandon", n.r.currentRun().ID)

	return &failure{
		verdict: VerdictNetBoot,
		err:     fmt.Errorf("it runs Talos %s from its disk, so it needs no recovery, and was left alone", seen.Version),
		hint:    advice.Text("end the recovery with " + abandon.Inline()),
	}
}

// replacesRun reports whether the rollout recovers a node, and so takes the place of an unfinished upgrade. That one
// could only wait for the node, and must not give its version to another.
func (r *Runner) replacesRun(ctx context.Context, unfinished Run) (bool, error) {
	if r.o.NetBoot == nil || r.o.Continue || r.o.Software != SoftwareTalos || unfinished.Software != SoftwareTalos {
		return false, nil
	}
	plan, err := r.plan(ctx, "")
	return slices.ContainsFunc(plan.Nodes, func(n PlanNode) bool { return n.machine.recovers }), err
}

// adviseBootMenu replaces the usual remedy against a network boot, which needs a node that runs.
func adviseBootMenu(found []finding.Finding, fallback record.Fallback) []finding.Finding {
	for i := range found {
		found[i].Hint = "fix that in the inventory; or, " + fallback.Remedy(false)
	}
	return found
}

func (r Record) fallback() record.Fallback {
	return record.Fallback{Cluster: r.Cluster, Node: r.Node, Host: r.Host, Version: r.Fallback}
}

// adviseOnLoss returns the hint for a node that has not come back, or nil if its turn has installed no Talos.
func (r Record) adviseOnLoss(hasBMC, canNetBoot bool) advice.Hint {
	if r.Fallback == "" {
		return nil
	}
	remedy := advice.Text(r.fallback().Remedy(canNetBoot))
	if r.Rescued || !hasBMC {
		return advice.Format("%s; %s waits for it again", remedy, finding.ResumeHint)
	}
	return advice.Format("%s; if its firmware hangs, %s power cycles it, and waits for it again", remedy, advice.Resume.OnCluster("--bmc-rescue"))
}
