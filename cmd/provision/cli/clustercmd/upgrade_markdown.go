package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// commentUpgrades writes the plans that a daemon would make of this inventory: one for each version of Talos
// and one for Kubernetes, where nodes differ. If none does, it writes the first plan, which says so.
func commentUpgrades(ctx context.Context, s *session.Session, d session.Daemon, flags api.UpgradeRequest) error {
	tellLooking(s, "the nodes of "+flags.Cluster)
	requests := []api.UpgradeRequest{flags}
	if s.Tree != nil && d.Own() { // a daemon has another inventory
		requests = cluster.Requests(s.Tree, flags.Cluster)
	}
	var first, differing []rollout.Plan
	for _, wanted := range requests {
		r := flags
		r.Nodes, r.Stops, r.ToKubernetes, r.Manifests = wanted.Nodes, wanted.Stops, wanted.ToKubernetes, cmp.Or(flags.Manifests, wanted.Manifests)
		if kind, _ := wanted.Kind(); !kinds.Of(kind).Versioned() || r.ToKubernetes != "" && r.NoDrain {
			continue
		}
		plan, _, err := readUpgradePlan(ctx, d, r)
		if err != nil {
			return err
		}
		if first == nil {
			first = append(first, plan)
		}
		if len(plan.Differing()) > 0 {
			differing = append(differing, plan)
		}
	}
	if differing == nil {
		differing = first
	}
	var status error
	for _, plan := range differing {
		if err := upgradeMarkdown(s.Out, plan); err != nil {
			return err
		}
		status = cmp.Or(status, dryRunStatus(plan))
	}
	return status
}

// upgradeMarkdown writes the plan of an upgrade as a part of a comment for a merge request: the nodes to
// upgrade in their order, and every reason not to upgrade.
func upgradeMarkdown(w io.Writer, plan rollout.Plan) error {
	var text strings.Builder
	title := titleOf("`"+strings.ReplaceAll(plan.Cluster, "`", "")+"`", plan.Software, plan.Target)
	session.Say(&text, "\n### %s%s\n\n", strings.ToUpper(title[:1]), title[1:])
	session.Say(&text, "**%d to %s**, %d to resume, %d done, %d held, %d excluded\n", count(plan, rollout.ActionUpgrade), kinds.Of(plan.Software).Verb, count(plan, rollout.ActionResume),
		count(plan, rollout.ActionDone), count(plan, rollout.ActionHold), count(plan, rollout.ActionExclude))
	if !plan.Opens.IsZero() {
		session.Say(&text, "\nThe next maintenance window opens at %s.\n", whenOpens(plan.Opens))
	}
	for _, note := range planNotes(plan) {
		session.Say(&text, "\n%s\n", escapeMarkdown(note))
	}
	var rows []string
	for _, n := range inOrder(plan) {
		if n.Action == rollout.ActionDone || n.Action == rollout.ActionExclude {
			continue
		}
		cells := []string{fmt.Sprint(n.Position), n.Node, n.Role, string(n.Action), n.Version.String(), stopsText(n.Stops), reasonsOf(n)}
		for i, cell := range cells {
			cells[i] = escapeMarkdown(session.OrDash(cell))
		}
		rows = append(rows, "| "+strings.Join(cells, " | ")+" |\n")
	}
	all := plan.All()
	notes := make([]string, 0, len(all))
	for _, f := range all {
		notes = append(notes, "- "+escapeMarkdown(f.String())+"\n")
	}
	writeBounded(&text, "\n| order | node | role | action | from | to | reasons |\n| --- | --- | --- | --- | --- | --- | --- |\n", rows, maxMarkdown/2)
	writeBounded(&text, "\n**Findings and remedies**\n\n", notes, maxMarkdown)
	_, err := io.WriteString(w, text.String())
	return err
}
