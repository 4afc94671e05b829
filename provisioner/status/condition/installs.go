package condition

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
	"github.com/talos-provision/provision/provisioner/status/probe"
)

// This file has the installations that have failed, which a plain retry would only repeat.

// passingCauses end by themselves, or have a cause of their own in the diagnosis.
var passingCauses = []api.Cause{"", api.CauseHeld, api.CauseTooManyFailures, api.CauseStaleEtcd}

// findFailure returns the record of a node whose last installation has given it up, or the zero value.
func (f Facts) findFailure(node string) store.Node {
	return first(f.Failures, func(n store.Node) bool {
		return n.Name == node && !slices.Contains(passingCauses, api.Cause(n.Cause))
	})
}

// explainFailure puts the stored remedy before the step that retries the nodes of a blocker, if one of them has failed.
func (f Facts) explainFailure(b api.Blocker) api.Blocker {
	failed := slices.DeleteFunc(slices.Clone(b.Nodes), func(name string) bool {
		return f.findFailure(name).Name == "" || f.isExplained(name) || f.isOutdated(name)
	})
	if len(failed) == 0 {
		return b
	}

	n := f.findFailure(failed[0])
	failed = slices.DeleteFunc(failed, func(name string) bool { return f.findFailure(name).Cause != n.Cause })

	b.Cause = causes.InstallFailed
	b.Summary = "the installation of " + wording.FoldNames(failed) + " is unfinished: " + n.Cause
	b.Detail = cmp.Or(n.Error, n.Message)
	if n.InFirmware { // no probe asks the BMC of a node that is no member
		b.Summary = "the installation of " + wording.FoldNames(failed) + " is unfinished: its firmware had not booted anything"
		b.Detail = "at that time, " + b.Detail
	}
	if line, _, hasTable := strings.Cut(b.Detail, "\n"); hasTable {
		b.Detail = line + " ... (" + advice.Describe.Of(f.Cluster, n.Name).Inline() + ")"
	}
	b.Step = b.Step.After(cmp.Or(n.Hint, "remove that cause"))
	b.Instead = slices.Concat(f.offerOtherVersion(failed), diagnosis.OfferDeadRemoval(f.machineFacts, failed), b.Instead)

	return b
}

// isOutdated reports whether a node has got past the point at which its installation has failed.
func (f Facts) isOutdated(node string) bool {
	n, h := f.findFailure(node), f.findHealth(node)
	if !h.Checked.After(n.Since) {
		return false
	}

	if !n.InFirmware {
		wasUnready := api.Cause(n.Cause) == api.CauseNotReady || api.Cause(n.Cause) == api.CauseBootstrap

		wasSilent := api.Cause(n.Cause) == api.CauseNotInstalled && !n.Reinstall // otherwise the old system may be the healthy one

		return (wasUnready || wasSilent) && h.Status == lifecycle.Healthy
	}

	isPastPOST := h.Machine.Report != nil && h.Machine.Report.Stage == bmcreport.PastPOST

	return isPastPOST || h.Power == string(bmc.Off) || probe.DescribeNode(node, h, nil).Responds()
}

// offerOtherVersion is for a version that the running nodes have not proven yet.
func (f Facts) offerOtherVersion(failed []string) []advice.Step {
	r := first(f.rollouts(), func(r api.Rollout) bool { return kinds.Of(r.Kind).Version == kinds.TalosVersion })
	othersLackIt := slices.ContainsFunc(r.Nodes, func(n api.RolloutNode) bool { return !slices.Contains(failed, n.Node) })

	if r.Target == "" || !othersLackIt {
		return nil
	}

	revert := advice.ByHand("revert or correct talosVersion or the schematic in the inventory")

	return []advice.Step{revert.If("if Talos " + r.Target + " is the cause")}
}

// hasNeverWorked reports whether a node has got a config from an installation that has failed since, or has ended before etcd began.
func (f Facts) hasNeverWorked(n api.NodeStatus) bool {
	isFailingAndOn := n.Health.Status.Failing() && n.Health.Power != string(bmc.Off)

	return isFailingAndOn && n.Health.Machine.NeverReady && (f.findFailure(n.Node).Name != "" || f.awaitsBootstrap())
}

// isHeldAsInstalled reports whether an installation has refused to boot a node again, so that it cannot bring that further.
func (f Facts) isHeldAsInstalled(node string) bool {
	return api.Cause(f.findFailure(node).Cause) == api.CauseConfigured && !f.isBusy()
}

func (f Facts) awaitsBootstrap() bool {
	hasServed := func(n api.NodeStatus) bool {
		return n.Health.Member && n.Health.Machine.ControlPlane && !n.Health.Machine.NeverReady
	}

	return f.Health.Quorum == api.QuorumLost && !slices.ContainsFunc(f.Nodes, hasServed)
}

// failedInstallations returns those that are no open jobs: that of a daemon, and one that has ended at an earlier stage.
func failedInstallations(f Facts) []api.Blocker {
	b := api.Blocker{Reason: record.KindInstall}

	for _, n := range f.Nodes {
		if n.Health.Member && f.hasNeverWorked(n) && !f.isExplained(n.Node) && !f.isInOpenJob(n.Node) {
			b.Nodes = append(b.Nodes, n.Node)
			b.Since = f.findFailure(n.Node).Since
		}
	}

	if len(b.Nodes) == 0 || f.isBusy() {
		return nil
	}

	b.Cause = causes.NotInstalled
	b.Summary = wording.FoldNames(b.Nodes) + ": installed, but never Ready"
	b.Step = advice.Install.Of(f.Cluster, b.Nodes...).Run()

	return []api.Blocker{f.explainFailure(b)}
}

func (f Facts) isFailedInstallation(node string) bool {
	return slices.ContainsFunc(failedInstallations(f), func(b api.Blocker) bool { return slices.Contains(b.Nodes, node) })
}

// IsOvercome reports whether the failure of a node's last installation has nothing to say any more, because the node is healthy,
// and no job is left for it.
func IsOvercome(n store.Node, h api.NodeHealth, c api.Condition) bool {
	isProbed := n.Cause != "" && api.Cause(n.Cause) != api.CauseWorkloads // no probe looks at those
	isLeft := slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool { return slices.Contains(b.Nodes, n.Name) })

	return isProbed && !isLeft && h.Status == lifecycle.Healthy && h.Checked.After(n.Since)
}
