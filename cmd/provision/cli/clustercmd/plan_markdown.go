package clustercmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
)

// maxMarkdown is the maximum length of a plan in Markdown, in bytes. A comment on GitHub can have 65,536
// characters, and one on GitLab 1,000,000.
const maxMarkdown = 60_000

// markdownActions are those that get a row, in the order that is useful for a reviewer.
var markdownActions = []api.Action{
	api.ActionFail, api.ActionHold, api.ActionInstall, api.ActionConfigure, api.ActionResume, api.ActionFollow,
}

// planMarkdown writes a plan as a comment for a merge request: what a merge does, a table of the nodes that a
// run works on, and the problems. It leaves out kernel arguments and the identities of machines,
// because more people read a comment than the inventory.
func planMarkdown(w io.Writer, whole wholePlan) error {
	p := whole.Plan
	whole.inComment = true
	var text strings.Builder
	session.Say(&text, "### `%s`: %s\n", strings.ReplaceAll(p.Cluster, "`", ""), planSummary(whole))
	writeCondition(&text, whole.Condition)
	if read := whole.Inventory.Public(); read != "" {
		session.Say(&text, "\nInventory: %s.\n", escapeMarkdown(read))
	}
	if p.Resumes != "" {
		session.Say(&text, "\nRun %s is unfinished and will be resumed.\n", escapeMarkdown(p.Resumes))
	}
	nodes := inMarkdownOrder(p.Nodes)
	troubles := troublesOf(nodes)
	rows, notes := make([]string, 0, len(nodes)), make([]string, 0, len(troubles))
	for _, n := range nodes {
		rows = append(rows, markdownRow(n))
	}
	for _, t := range troubles {
		notes = append(notes, fmt.Sprintf("- **%s**: %s\n  → %s\n", escapeMarkdown(t.Whose()), escapeMarkdown(t.Reason), escapeMarkdown(t.Hint)))
	}
	const heading = "\n| node | action | until | power | identified by | Talos | why |\n| --- | --- | --- | --- | --- | --- | --- |\n"
	// The table gets at most half of the space, so that there is room for the problems.
	writeBounded(&text, heading, rows, maxMarkdown/2)
	if doubtful := onByAddressOnly(p); len(doubtful) > 0 {
		names := make([]string, 0, len(doubtful))
		for _, n := range doubtful {
			names = append(names, fmt.Sprintf("- **%s**\n", escapeMarkdown(n.Node)))
		}
		writeBounded(&text, fmt.Sprintf("\n**%s** (`provision bmc info` shows what they are)\n\n", checkThatTheyAreYours(len(doubtful))), names, maxMarkdown*3/4)
	}
	for _, r := range slices.Concat(risksOf(p), deletedList(whole), rolloutLists(whole)) {
		lines := make([]string, 0, len(r.Lines))
		for _, line := range r.Lines {
			lines = append(lines, "- "+escapeMarkdown(line)+"\n")
		}
		writeBounded(&text, "\n**"+escapeMarkdown(r.Heading)+"**\n\n", lines, maxMarkdown*7/8)
	}
	writeBounded(&text, "\n**Problems and how to fix them**\n\n", notes, maxMarkdown)
	writeDiffBlock(&text, whole.diffs, maxMarkdown)
	_, err := io.WriteString(w, text.String())
	return err
}

// writeBounded writes a list under a heading until the text has reached the limit. Then it says how many
// lines are left out.
func writeBounded(text *strings.Builder, heading string, lines []string, limit int) {
	if len(lines) == 0 {
		return
	}
	text.WriteString(heading)
	for i, line := range lines {
		if text.Len()+len(line) > limit {
			session.Say(text, "\n… and %d more: `provision plan` shows them all.\n", len(lines)-i)
			return
		}
		text.WriteString(line)
	}
}

// inMarkdownOrder returns the nodes that a run works on or refuses, in the order of markdownActions.
func inMarkdownOrder(nodes []api.PlanNode) []api.PlanNode {
	rank := func(n api.PlanNode) int { return slices.Index(markdownActions, n.Action) }
	worked := slices.DeleteFunc(slices.Clone(nodes), func(n api.PlanNode) bool { return rank(n) < 0 })
	slices.SortStableFunc(worked, func(a, b api.PlanNode) int { return cmp.Compare(rank(a), rank(b)) })
	return worked
}

func markdownRow(n api.PlanNode) string {
	action := string(n.Action)
	if n.Reinstall {
		action += ", WIPED"
	}
	cells := []string{n.Node, action, string(n.Until), n.Power, string(n.IdentifiedBy), n.TalosVersion, why(n)}
	for i, cell := range cells {
		cells[i] = escapeMarkdown(session.OrDash(cell))
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// escapeMarkdown returns the text on one line, in a form that Markdown shows unchanged. Text from an
// inventory or a BMC therefore cannot become a table, a link, a mention or HTML.
func escapeMarkdown(s string) string {
	return strings.NewReplacer(
		"\r\n", " ", "\n", " ", "\r", " ", "\\", `\\`, "`", "\\`", "|", `\|`, "*", `\*`, "_", `\_`, "[", `\[`, "]", `\]`, "#", `\#`, "~", `\~`, "!", `\!`,
		"&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "&#64;", "://", "&#58;//",
	).Replace(s)
}

// writeCondition adds a condition to a comment. It leaves out one that only repeats the rollouts of the plan.
func writeCondition(text *strings.Builder, c *api.Condition) {
	if c == nil || c.Status == api.ConditionOutOfSync {
		return
	}
	list := session.ConditionList(*c, advice.Step.String)
	session.Say(text, "\n**%s**\n", escapeMarkdown(list.Heading))
	items := make([]string, 0, len(list.Lines))
	for _, line := range list.Lines {
		switch hint, isHint := strings.CutPrefix(line, session.HintPrefix); {
		case isHint:
			items = append(items, "  → "+escapeMarkdown(hint)+"\n")
		case strings.HasPrefix(line, " "):
			items = append(items, "  "+escapeMarkdown(strings.TrimSpace(line))+"\n")
		default:
			items = append(items, "- "+escapeMarkdown(line)+"\n")
		}
	}
	writeBounded(text, "\n", items, maxMarkdown/4)
}
