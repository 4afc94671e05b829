package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// tellUpgradePlan prints the plan. An upgrade with -o json prints events instead, so only the findings
// that forbid it are printed, to standard error.
func tellUpgradePlan(s *session.Session, plan rollout.Plan) error {
	switch {
	case s.AsJSON && s.Flags.DryRun:
		return s.PrintJSON(plan)
	case s.PrintsMarkdown():
		return upgradeMarkdown(s.Out, plan)
	case s.AsJSON:
		for _, f := range plan.Blocked() {
			session.Say(s.ErrOut, "%s\n", f)
		}
		return nil
	}
	if plan.Continues != "" {
		session.Say(s.Out, "The rollout %s of %s is unfinished.\n\n", plan.Continues, plan.Cluster)
	}
	if err := upgradeTable(s.Out, plan); err != nil {
		return err
	}
	for _, g := range session.Grouped(plan.Nodes,
		func(n rollout.PlanNode) string { return strings.Join(n.Keys, "\n") },
		func(n rollout.PlanNode) string { return n.Node }) {
		if g.Key != "" {
			session.Say(s.Out, "\n")
			session.SayList(s.Out, session.FoldNames(g.Names), strings.Split(g.Key, "\n"))
		}
	}
	for _, f := range foldFindings(plan.All()) {
		session.Say(s.Out, "\n%s\n", f)
	}
	for _, note := range planNotes(plan) {
		session.Say(s.Out, "\n%s\n", note)
	}
	if !plan.Opens.IsZero() {
		session.Say(s.Out, "\nNo maintenance window is open: the next one opens at %s.\n", whenOpens(plan.Opens))
	}
	what, kind := plan.Cluster, kinds.Of(plan.Software)
	if kind.Versioned() {
		what += " to " + plan.Software.At(plan.Target)
	}
	_, err := fmt.Fprintf(s.Out, "\n%s: %d to %s, %d to resume, %d done, %d held, %d excluded\n", what,
		count(plan, rollout.ActionUpgrade), kind.Verb, count(plan, rollout.ActionResume), count(plan, rollout.ActionDone),
		count(plan, rollout.ActionHold), count(plan, rollout.ActionExclude))
	return err
}

// foldFindings makes one finding of those that differ only in their node.
func foldFindings(findings []finding.Finding) (folded []finding.Finding) {
	nodes := map[finding.Finding][]string{}
	for _, f := range findings {
		node := f.Node
		f.Node = ""
		if !slices.Contains(folded, f) {
			folded = append(folded, f)
		}
		if node != "" && !slices.Contains(nodes[f], node) {
			nodes[f] = append(nodes[f], node)
		}
	}
	for i, f := range folded {
		folded[i].Node = wording.FoldNames(nodes[f])
	}
	return folded
}

// planNotes says how long a rollout takes, and whether it takes a snapshot.
func planNotes(plan rollout.Plan) []string {
	var notes []string
	if plan.Withdrawn != "" {
		notes = append(notes, "No further node will start: "+plan.Withdrawn+".")
	}
	if plan.Replaces != "" && plan.Repairs() && len(plan.Blocked()) == 0 {
		notes = append(notes, "The unfinished upgrade "+plan.Replaces+" is given up first.")
	}
	if plan.Reboots > 0 {
		notes = append(notes, describeReboots(plan))
	}
	switch {
	case plan.Snapshot != "":
		notes = append(notes, "An etcd snapshot will be saved to "+plan.Snapshot+" before the first control plane changes.")
	case slices.ContainsFunc(plan.Findings, func(f finding.Finding) bool {
		return f.Code == finding.CodeNoSnapshot || f.Code == finding.CodeSnapshot
	}): // it says so itself
	case plan.Continues == "" && slices.ContainsFunc(plan.Nodes, func(n rollout.PlanNode) bool {
		return n.Role == rollout.ControlPlane && n.Action == rollout.ActionUpgrade
	}):
		notes = append(notes, "No etcd snapshot is taken, because backup.interval is 0s or the inventory lacks the key of the etcd CA; "+
			"the setting backup.recipients enables it.")
	}
	return notes
}

// upgradeTable prints a row for each node. The columns in the middle depend on the kind of rollout.
func upgradeTable(w io.Writer, plan rollout.Plan) error {
	kind := kinds.Of(plan.Software)
	header := slices.Concat([]string{"ORDER", "NODE", "ROLE", "ACTION"}, kind.Columns, []string{"REASONS"})
	rows := make([][]string, 0, len(plan.Nodes))
	for _, n := range inOrder(plan) {
		order := "-"
		if n.Batch > 0 {
			order = strconv.Itoa(n.Batch)
		}
		cells := map[string]string{
			"ORDER": order, "NODE": n.Node, "ROLE": n.Role, "ACTION": string(n.Action), "FROM": n.Version.String(), "TALOS": n.Version.String(),
			"TO": stopsText(n.Stops), "IMAGE": shortImage(n.Image), "API": string(n.API), "COMPONENTS": strings.Join(n.Components, " "), "REASONS": reasonsOf(n),
		}
		if n.Action == rollout.ActionUpgrade {
			cells["ACTION"], cells["REBOOT"] = kind.Verb, map[bool]string{true: "yes", false: "no"}[len(n.Stops) > 0]
		}
		row := make([]string, 0, len(header))
		for _, column := range header {
			row = append(row, session.OrDash(cells[column]))
		}
		rows = append(rows, row)
	}
	return session.Table(w, header, rows)
}

// inOrder returns the nodes in the order of the upgrade, followed by those that it does not touch.
func inOrder(plan rollout.Plan) []rollout.PlanNode {
	place := func(n rollout.PlanNode) int {
		if n.Action == rollout.ActionResume {
			return 0
		}
		return cmp.Or(n.Position, math.MaxInt)
	}
	return slices.SortedStableFunc(slices.Values(plan.Nodes), func(a, b rollout.PlanNode) int {
		return cmp.Compare(place(a), place(b))
	})
}

func count(plan rollout.Plan, action rollout.Action) int {
	n := 0
	for _, node := range plan.Nodes {
		if node.Action == action {
			n++
		}
	}
	return n
}

// stopsText returns the versions on the way to the target, such as "v1.13.4 -> v1.14.1".
func stopsText(stops []release.Version) string {
	texts := make([]string, 0, len(stops))
	for _, s := range stops {
		texts = append(texts, s.String())
	}
	return strings.Join(texts, " -> ")
}

// shortImage returns the name of an installer image without its registry and most of its schematic ID.
func shortImage(name string) string {
	image, err := rollout.ParseImage(name)
	if err != nil {
		return name
	}
	image.Registry = ""
	if image.Schematic != "" {
		image.Schematic = image.Schematic[:8] + "…"
	}
	return strings.TrimPrefix(image.String(), "/")
}

// reasonsOf returns the codes of a node's findings, which are printed in full below the table.
func reasonsOf(n rollout.PlanNode) string {
	codes := cluster.Codes(n.Findings)
	if n.Leader {
		codes = strings.TrimPrefix(codes+", etcd leader", ", ")
	}
	return codes
}

// dryRunStatus returns an error with the exit status of a dry run, or nil if the upgrade could begin.
func dryRunStatus(plan rollout.Plan) error {
	if len(plan.Blocked()) > 0 || count(plan, rollout.ActionHold) > 0 {
		return session.ExitWith(session.ExitRefused, "")
	}
	return nil
}

// confirmOutsideWindow asks the person whether to begin although no maintenance window is open.
func confirmOutsideWindow(ctx context.Context, s *session.Session, plan rollout.Plan) error {
	if s.Flags.Yes || !s.Terminal {
		return session.ExitWith(session.ExitRefused, fmt.Sprintf("no maintenance window for %s is open, and nothing was touched: the next one opens at %s; --outside-window starts immediately", plan.Cluster, whenOpens(plan.Opens)))
	}
	session.Say(s.ErrOut, "No maintenance window for %s is open: the next one opens at %s.\nPlan the rollout for now anyway? Type yes: ", plan.Cluster, whenOpens(plan.Opens))
	return s.AskYes(ctx)
}

func whenOpens(t time.Time) string { return t.Local().Format("Mon 2006-01-02 15:04 MST") }

// confirmPlan names the nodes in their order, and asks the person whether to upgrade them.
func confirmPlan(ctx context.Context, s *session.Session, plan rollout.Plan) error {
	nodes := slices.DeleteFunc(inOrder(plan), func(n rollout.PlanNode) bool {
		return n.Action != rollout.ActionUpgrade && n.Action != rollout.ActionResume
	})
	if len(nodes) == 0 || s.Flags.Yes {
		return nil
	}
	kind := kinds.Of(plan.Software)
	does, how := cmp.Or(kind.Effect, kind.Done), kinds.Fill(kind.Question, "{to}", plan.Target.String(), "{reboots}", strconv.Itoa(plan.Reboots))
	if !s.Terminal {
		return session.ExitWith(session.ExitRefused,
			fmt.Sprintf("%s of %s would be %s, but there is no terminal to confirm: pass --yes", english.Plural(len(nodes), "node", ""), plan.Cluster, does))
	}
	session.Say(s.ErrOut, "\nThese nodes of %s (%d) will be %s:\n", plan.Cluster, len(nodes), how)
	for i := 0; i < len(nodes); {
		end := i + 1
		for end < len(nodes) && nodes[end].Batch == nodes[i].Batch && nodes[end].Action == nodes[i].Action {
			end++
		}
		names := make([]string, 0, end-i)
		for _, n := range nodes[i:end] {
			names = append(names, n.Node)
		}
		when := "  later: "
		if nodes[i].Action == rollout.ActionResume {
			when = "  first the rest of its interrupted turn, without the steps that are done: "
		} else if nodes[i].Batch > 0 {
			when = fmt.Sprintf("  %d. ", nodes[i].Batch)
		}
		session.Say(s.ErrOut, "%s%s\n", when, strings.Join(names, " and "))
		i = end
	}
	session.Say(s.ErrOut, "Continue? Type yes: ")
	return s.AskYes(ctx)
}

// describeReboots only advises --max-unavailable where it can save time.
func describeReboots(plan rollout.Plan) string {
	text := fmt.Sprintf("Reboots: %d. At five minutes each, the rollout takes about %s", plan.Reboots, minutesText(plan.EstimatedMinutes))
	workers := 0
	for _, n := range plan.Nodes {
		if n.Role == rollout.Worker && n.Action == rollout.ActionUpgrade {
			workers++
		}
	}
	if workers > 1 {
		text += "; --max-unavailable lets several workers go at the same time"
	}
	return text + "."
}
