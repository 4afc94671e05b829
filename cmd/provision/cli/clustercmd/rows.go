package clustercmd

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// plannedRows returns the rows of the nodes that a plan works on, before the run begins. If the plan
// resumes an interrupted run, the records say how far its nodes are.
func plannedRows(p api.Plan, records []store.Node) []board.Node {
	known := make(map[string]store.Node, len(records))
	for _, r := range records {
		if p.Resumes != "" && r.Run == p.Resumes {
			known[r.Name] = r
		}
	}
	rows := make([]board.Node, 0, len(p.Nodes))
	for _, n := range p.Nodes {
		if n.Action == api.ActionSkip {
			continue
		}
		row := board.Node{Cluster: n.Cluster, Name: n.Node, State: string(lifecycle.Pending), Message: n.Reason, Facts: planFacts(n)}
		if n.Until != "" {
			row.Goal = string(n.Until.State())
		}
		r, begun := known[n.Node]
		switch {
		case n.Action == api.ActionDone:
			row.State = row.Goal
		case n.Action == api.ActionHold:
			row.State, row.Cause, row.Hint = string(lifecycle.Held), string(n.Cause), n.Hint
		case n.Action == api.ActionFail:
			row.State, row.Cause, row.Hint = string(lifecycle.Failed), string(n.Cause), n.Hint
		case begun:
			row.State, row.Since, row.Attempts, row.Message = r.State, r.Since, r.Attempts, r.Message
		}
		rows = append(rows, row)
	}
	return rows
}

// upgradeRows returns the rows of the nodes that an upgrade works on, before it begins.
func upgradeRows(p rollout.Plan) []board.Node {
	rows := make([]board.Node, 0, len(p.Nodes))
	for _, n := range p.Nodes {
		row := board.Node{
			Cluster: p.Cluster, Name: n.Node, State: string(lifecycle.Pending), Goal: string(lifecycle.Upgraded),
			Message: "from " + p.Software.String() + " " + n.Version.String() + " to " + stopsText(n.Stops),
			Facts: []board.Fact{
				{Label: "role", Value: n.Role}, {Label: "address", Value: n.Host}, {Label: "plan", Value: string(n.Action)},
				{Label: p.Software.String(), Value: n.Version.String()}, {Label: "image", Value: n.Image}, {Label: "reasons", Value: cluster.Codes(n.Findings)},
			},
		}
		kind := kinds.Of(p.Software)
		if !kind.Versioned() {
			row.Message = "waiting for its " + kind.Noun
		}
		switch n.Action {
		case rollout.ActionExclude:
			continue
		case rollout.ActionDone:
			row.State, row.Message = kind.Label(string(lifecycle.Upgraded), ""), "already runs "+p.Software.String()+" "+n.Version.String()
			if !kind.Versioned() {
				row.Message = "needs no " + kind.Noun
			}
		case rollout.ActionHold:
			row.State, row.Message = string(lifecycle.Held), cluster.Codes(n.Findings)
			if i := slices.IndexFunc(n.Findings, func(f finding.Finding) bool { return f.Blocks == finding.ScopeNode }); i >= 0 {
				row.Error, row.Hint = n.Findings[i].Text, n.Findings[i].Hint
			}
		case rollout.ActionResume:
			row.Message = "an unfinished " + kind.Noun + " was in progress on it, so it goes first"
		case rollout.ActionUpgrade:
		}
		rows = append(rows, row)
	}
	return rows
}

// planFacts returns what a plan knows of a node, for the board.
func planFacts(n api.PlanNode) []board.Fact {
	facts := []board.Fact{
		{Label: "goal", Value: string(n.Until)},
		{Label: "plan", Value: string(n.Action) + ": " + n.Reason},
		{Label: "BMC", Value: n.BMC},
		{Label: "machine", Value: strings.TrimSpace(n.Vendor + " " + n.Model)},
		{Label: "identified by", Value: string(n.IdentifiedBy)},
		{Label: "serial", Value: n.Facts.Serial},
		{Label: "board serial", Value: n.Facts.BoardSerial},
		{Label: "UUID", Value: n.Facts.UUID},
		{Label: "MACs", Value: strings.Join(n.Facts.MACs, ", ")},
		{Label: "Talos", Value: strings.TrimSpace(n.TalosVersion + " " + n.Arch)},
		{Label: "schematic", Value: n.SchematicID},
		{Label: "kernel arguments", Value: n.KernelArgs},
	}
	if n.SecureBoot {
		facts = append(facts, board.Fact{Label: "Secure Boot", Value: "the signed image"})
	}
	return facts
}
