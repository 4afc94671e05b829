package clustercmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/status/backlog"
)

// rolloutHeading introduces a rollout, with its command unless a daemon starts it. A runner that plans by itself cannot tell, so
// its comment has none.
func rolloutHeading(p wholePlan, r api.Rollout) string {
	kind := kinds.Of(r.Kind)
	heading := "These running nodes are out of sync"
	if p.inComment {
		heading = kind.Heading
	}
	switch {
	case slices.ContainsFunc(r.Findings, func(o api.Obstacle) bool { return o.Code == string(finding.CodeNeverReady) }): // its hint has the command
		return heading
	case r.Automatic && p.Inventory.Daemon && backlog.NeedsConsent(r):
		return heading
	case r.Automatic && p.Inventory.Daemon:
		return heading + " (the daemon rolls this out)"
	case p.inComment && !p.Inventory.Daemon, p.Condition != nil && p.Condition.Has(api.BlockerRolloutFailed, api.BlockerRolloutStopped, api.BlockerRolloutBlocked): // that has the command
		return heading
	}
	return fmt.Sprintf("%s (provision %s --cluster %s)", heading, strings.TrimSpace(kind.Command+" "+kind.FromInventory), p.Cluster)
}

// uncomparedNodes says which secrets the nodes of a plan lack.
func uncomparedNodes(p api.Plan) []string {
	return byNodes(p, func(n api.PlanNode) []string {
		return slices.DeleteFunc([]string{n.Uncompared}, func(why string) bool { return why == "" })
	})
}

// planSummary says in one line what carrying out a plan does, such as "5 nodes upgrade, 5 reboots, about 25 minutes". It says
// "no changes" only if everything was compared (I14).
func planSummary(p wholePlan) string {
	upgrading, configuring, reboots, minutes, blocked := map[string]bool{}, map[string]bool{}, 0, 0, 0
	leftOut := map[string]bool{}
	for _, r := range p.Rollouts {
		changing := upgrading
		if kinds.Of(r.Kind).Configures {
			changing = configuring
		}
		isInVain := slices.ContainsFunc(r.Findings, backlog.IsWrongVersion)
		for _, n := range r.Nodes {
			if backlog.IsLeftOut(r, n.Node) {
				leftOut[n.Node] = true
			} else if !isInVain {
				changing[n.Node] = true
			}
		}

		reboots += r.Reboots
		minutes += r.EstimatedMinutes
		if backlog.IsBlocked(r) {
			blocked++
		}
	}
	nodes := func(holds func(api.PlanNode) bool) int {
		return len(slices.DeleteFunc(slices.Clone(p.Nodes), func(n api.PlanNode) bool { return !holds(n) }))
	}
	installing := p.Count(api.ActionInstall, api.ActionConfigure, api.ActionResume, api.ActionFollow)
	uncompared := nodes(func(n api.PlanNode) bool { return n.Uncompared != "" && n.Action == api.ActionSkip })
	var parts []string
	for _, part := range []struct {
		count     int
		one, many string
	}{
		{installing, "node installs", "nodes install"},
		{nodes(func(n api.PlanNode) bool { return n.Reinstall && n.Action == api.ActionInstall }), "is WIPED", "are WIPED"},
		{len(stepLines(p.Plan, api.StepRun)), "bootstrap step runs", "bootstrap steps run"},
		{len(upgrading), "node upgrades", "nodes upgrade"},
		{len(configuring), "node changes its config", "nodes change their config"},
		{reboots, "reboot", "reboots"},
	} {
		if part.count > 0 {
			parts = append(parts, english.Plural(part.count, part.one, part.many))
		}
	}
	if minutes > 0 {
		parts = append(parts, "about "+english.Plural(minutes, "minute", ""))
	}
	for _, part := range []struct {
		count      int
		noun, text string
	}{
		{len(p.Deleted), "node file", "deleted"},
		{len(p.Unmanaged), "member", "without a file"},
		{p.Count(api.ActionFail), "node", "blocked"},
		{p.Count(api.ActionHold), "node", "held for safety"},
		{len(stepLines(p.Plan, api.StepFail)), "bootstrap step", "blocked"},
		{blocked, "rollout", "blocked"},
		{len(leftOut), "node", "left out"},
		{uncompared, "node", "not compared"},
	} {
		if part.count > 0 {
			parts = append(parts, fmt.Sprintf("%s %s", english.Plural(part.count, part.noun, ""), part.text))
		}
	}
	switch {
	case uncompared == 0 && (len(p.Uncompared) > 0 || !p.compared):
		parts = append(parts, "not everything was compared")
	case len(parts) == 0:
		return "no changes"
	}
	return strings.Join(parts, ", ")
}
