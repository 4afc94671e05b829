package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// This file has the rules for versions of Talos that are newer than this program.

// runsMinorOf reports whether a node is known to run the minor version of a target.
func (m Machine) runsMinorOf(target release.Version) bool {
	v, known := m.version()

	return known && v.CompareMinor(target) == 0
}

// isUntestedUpgrade reports whether a plan takes nodes to the untested version of Talos.
func (p Plan) isUntestedUpgrade() bool {
	isBehind := func(n PlanNode) bool { return len(n.Stops) > 0 && n.Version.CompareMinor(p.Target) < 0 }

	return p.Software == SoftwareTalos && p.Target.JudgeAsTalos() == release.Untested && slices.ContainsFunc(p.with(ActionUpgrade), isBehind)
}

// untestedFindings counts an upgrade as the first until a control plane runs its version, so that an operator who tries it
// on some workers does not set a daemon off on all other nodes.
func (p planner) untestedFindings(plan Plan) []finding.Finding {
	if !plan.isUntestedUpgrade() {
		return nil
	}

	name := fmt.Sprintf("Talos %d.%d", p.Target.Major, p.Target.Minor)
	found := []finding.Finding{finding.Find(finding.CodeNotChecked, "", "it is not checked whether %s accepts the machine configs, the Kubernetes version, "+
		"the flags of etcd and Kubernetes, and the version that it replaces", name)}

	isProven := slices.ContainsFunc(p.Machines, func(m Machine) bool { return m.Running.Role == ControlPlane && m.runsMinorOf(p.Target) })
	if !isProven {
		found = slices.Insert(found, 0,
			finding.Find(finding.CodeUntested, "", "%s is untested with this version of provision, so no daemon starts the first upgrade to it", name))
	}

	if first := p.chooseCanaries(plan); len(p.Canary) == 0 && len(first) > 0 {
		found[0].Text += "; " + first[0] + " goes first and alone"
	}

	return found
}

// chooseCanaries returns those of the operator. Without any, one worker goes alone until one has passed an untested version.
func (p planner) chooseCanaries(plan Plan) []string {
	hasPassed := slices.ContainsFunc(p.Machines, func(m Machine) bool { return m.runsMinorOf(p.Target) && !m.InFlight })
	if len(p.Canary) > 0 || hasPassed || !plan.isUntestedUpgrade() {
		return p.Canary
	}

	for _, n := range plan.with(ActionUpgrade) {
		if n.Role == Worker && n.next() == p.Target {
			return []string{n.Node}
		}
	}

	return nil
}

// describeNewerNode advises no downgrade for a node that has got a version which this program does not know. The revert of a
// failed upgrade is the exception (I24).
func (p planner) describeNewerNode(m Machine, running release.Version) finding.Finding {
	const text = "it runs %s, which is newer than %s"

	isReverted := slices.ContainsFunc(p.Machines, func(other Machine) bool { return other.repair })
	if running.JudgeAsTalos() <= release.Known || isReverted && running.JudgeAsTalos() == release.Untested {
		return finding.Find(finding.CodeDowngrade, m.Name, text, running, p.Target)
	}

	f := finding.Find(finding.CodeTalosTooNew, m.Name, text, running, p.Target)
	if running.JudgeAsTalos() == release.Untested {
		f.Hint = "set talosVersion: " + running.String() + " in the inventory; only if you mean to go back, upgrade with --downgrade"
	}

	return f
}

// checkDowngradedConfig finds what only the newer Talos of a node can read. No config change removes that.
func checkDowngradedConfig(stored machineconfig.Config, n PlanNode) []finding.Finding {
	if n.Version.JudgeAsTalos() <= release.Known || n.next().JudgeAsTalos() > release.Known {
		return nil
	}

	unknown := canonical.ListUnknown(stored.Data())
	if len(unknown) == 0 {
		return nil
	}

	const text = "its machine config has %s, which Talos %s does not support: the node would boot without a config"

	f := finding.Find(finding.CodeConfigRefused, n.Node, text, strings.Join(unknown, ", "), n.next())
	f.Hint = "remove that with " + wording.InlineCommand("talosctl", "edit", "machineconfig", "--nodes", n.Host) +
		", using the talosctl of the node's version, and from its machineConfig file if it is there"

	return []finding.Finding{f}
}

// checkNotCompared refuses a change of secrets, because one of them may stand in a part that is only kept.
func checkNotCompared(_ planner, m Machine, _ *PlanNode) []finding.Finding {
	if len(m.Drift.NotCompared) == 0 {
		return nil
	}

	f := finding.Find(finding.CodeNotCompared, m.Name, "its machine config has %s, which this version of provision cannot read", strings.Join(m.Drift.NotCompared, ", "))
	if m.Drift.NewHoldings != nil {
		f.Blocks = finding.ScopeRun
		f.Hint = "that may contain a secret, so the secrets cannot be changed: remove it from the node, or update provision"
	}

	return []finding.Finding{f}
}
