package cluster

import (
	"errors"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// Admit returns an error if a plan has reasons against the upgrade. An upgrade that continues may have a node that is
// unavailable, so it checks the cluster itself.
func Admit(plan rollout.Plan, continues bool) error {
	blocked := plan.Blocked()
	other := slices.IndexFunc(blocked, func(f finding.Finding) bool { return f.Code == finding.CodeBusy || f.Code == finding.CodeUnfinished })
	switch {
	case other >= 0:
		return live.Refused(blocked[other].Text + ": " + blocked[other].Hint)
	case plan.Continues != "" && !continues && !plan.Repairs():
		return live.Refused("the " + kinds.Of(plan.Software).Noun + " " + plan.Continues + " of " + plan.Cluster + " is unfinished: continue it with `" + kinds.ResumeCommand(plan.Cluster) + "`")
	case continues && plan.Continues == "":
		return api.Invalid(errors.New("there is no unfinished "+kinds.Of(plan.Software).Noun+" of "+plan.Cluster+": start one without --continue"), "")
	case continues && !slices.ContainsFunc(blocked, func(f finding.Finding) bool { return f.Code == CodeWrongMachine }):
		return nil
	case len(blocked) > 0:
		return live.Refused("refused, and nothing was touched: " + Codes(blocked))
	case !plan.Has(rollout.ActionUpgrade) && plan.Has(rollout.ActionHold):
		return live.Refused("every remaining node is held, and nothing was touched: see the plan")
	}
	return nil
}

// Explain returns the findings that keep a plan from its work, each with its node and its remedy.
func Explain(plan rollout.Plan) string { return strings.Join(Summary(plan).Obstacles, "; ") }

func obstacles(plan rollout.Plan) []api.Obstacle {
	found := plan.Blocked()
	neverReady := slices.DeleteFunc(plan.All(), func(f finding.Finding) bool { return f.Code != finding.CodeNeverReady })
	if len(neverReady) > 0 && (len(found) > 0 || slices.Contains(plan.Differing(), neverReady[0].Node)) { // the other remedies are for a cluster that has worked
		found = neverReady
	}
	if len(found) == 0 {
		found = slices.DeleteFunc(plan.All(), func(f finding.Finding) bool {
			return f.Blocks != finding.ScopeNode && f.Code != finding.CodeCheckFailed
		})
	}
	var all []api.Obstacle
	for _, f := range found {
		same := slices.DeleteFunc(slices.Clone(found), func(o finding.Finding) bool { return o.Code != f.Code })
		if same[0] != f {
			continue
		}
		var nodes []string
		for _, o := range same {
			if o.Node != "" && !slices.Contains(nodes, o.Node) {
				nodes = append(nodes, o.Node)
			}
		}
		all = append(all, api.Obstacle{
			Code: string(f.Code), Nodes: nodes, Text: strings.TrimPrefix(shorten(nodes)+": "+f.Text, ": "), Hint: f.Hint,
			LeavesOut: f.Blocks == finding.ScopeNode,
		})
	}
	return all
}

// Codes lists the codes of findings, each once.
func Codes(found []finding.Finding) string {
	var codes []string
	for _, f := range found {
		if !slices.Contains(codes, string(f.Code)) {
			codes = append(codes, string(f.Code))
		}
	}
	return strings.Join(codes, ", ")
}
