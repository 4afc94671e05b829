package clustercmd

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
)

func markdownOf(t *testing.T, p api.Plan) string {
	t.Helper()
	var out bytes.Buffer
	if err := planMarkdown(&out, wholePlan{Plan: p, compared: true}); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestAPlanInMarkdownHasASummaryThenATableThenWhatToDo(t *testing.T) {
	t.Parallel()
	got := markdownOf(t, api.Plan{Cluster: "k8s-prod", Resumes: "run-1", Nodes: []api.PlanNode{
		{Node: "node-01", Action: api.ActionInstall, Until: "ready", Power: "Off", IdentifiedBy: "serial", TalosVersion: "v1.13.9", Reason: "identified by serial", Reinstall: true},
		{Node: "node-02", Action: api.ActionHold, Reason: "two nodes | one serial", Hint: "correct one", Cause: "IdentityConflict"},
		{Node: "node-03", Action: api.ActionSkip, Reason: "install: false"},
		{Node: "node-04", Action: api.ActionDone, Reason: "is up"},
	}})
	want := "### `k8s-prod`: 1 node installs, 1 is WIPED, 1 node held for safety\n\nRun run-1 is unfinished and will be resumed.\n\n" +
		"| node | action | until | power | identified by | Talos | why |\n| --- | --- | --- | --- | --- | --- | --- |\n" +
		"| node-02 | hold | - | - | - | - | IdentityConflict |\n" +
		"| node-01 | install, WIPED | ready | Off | serial | v1.13.9 | identified by serial |\n" +
		"\n**Problems and how to fix them**\n\n- **node-02**: two nodes \\| one serial\n  → correct one\n"
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if empty := markdownOf(t, api.Plan{Cluster: "x"}); !strings.Contains(empty, "no changes") || strings.Contains(empty, "|") {
		t.Errorf("an empty plan: %s", empty)
	}
}

// I9: the plan in Markdown is for the comment of a merge request. More people read that than the
// inventory.
func TestI9APlanInMarkdownHasNoIdentityAndNoKernelArguments(t *testing.T) {
	t.Parallel()
	got := markdownOf(t, api.Plan{Cluster: "x", Nodes: []api.PlanNode{{
		Node: "node-01", Action: api.ActionInstall, Reason: "r", Hint: "h", BMC: "https://canary-bmc", KernelArgs: "talos.config=https://canary-token@host",
		Facts: identity.Facts{Serial: "canary-serial", MACs: []string{"canary-mac"}},
	}}})
	if strings.Contains(got, "canary") {
		t.Errorf("the comment contains an identity or a kernel argument:\n%s", got)
	}
}

// A plan quotes texts from the inventory and from BMCs. These must not become a table, link,
// mention or HTML.
func TestWhatAPlanQuotesIsNoMarkdown(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"a | b", "line\nbreak | x", "<script>x</script>", "@everybody", "[x](https://evil.example)", "![x](https://evil.example)", "`code`", "**bold**", "&lt;", "https://evil.example", "<!-- x"} {
		got := escapeMarkdown(text)
		for _, not := range []string{"\n", " | ", "<", "@", "](", "://"} {
			if strings.Contains(strings.ReplaceAll(strings.ReplaceAll(got, `\|`, ""), `\]`, ""), not) {
				t.Errorf("%q is written %q, with %q", text, got, not)
			}
		}
	}
}

// The length of a comment is limited. Counts and urgent nodes come first and are never cut off.
func TestAPlanInMarkdownFitsIntoAComment(t *testing.T) {
	t.Parallel()
	var nodes []api.PlanNode
	for i := range 5000 {
		nodes = append(nodes, api.PlanNode{Node: fmt.Sprintf("node-%04d", i), Action: api.ActionInstall, Reason: strings.Repeat("é", 40)})
	}
	nodes = slices.Insert(nodes, 3000, api.PlanNode{Node: "node-bad", Action: api.ActionFail, Reason: "no BMC", Hint: "give it one"})
	got := markdownOf(t, api.Plan{Cluster: "x", Nodes: nodes})
	if len(got) > 65_536 || !utf8.ValidString(got) {
		t.Errorf("the comment has %d bytes, or is not UTF-8", len(got))
	}
	for _, want := range []string{"5,000 nodes install, 1 node blocked", "| node-bad | fail |", "**node-bad**: no BMC\n  → give it one", "more: `provision plan` shows them all"} {
		if !strings.Contains(got, want) {
			t.Errorf("the comment lacks %q: %s", want, got[:600])
		}
	}
}
