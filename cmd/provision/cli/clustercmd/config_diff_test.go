package clustercmd

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"
	"github.com/google/go-cmp/cmp"
	"github.com/yuin/goldmark"

	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/status/health"
)

func sysctlDiff(node, file string, lines ...string) health.ConfigDiff {
	k := compare.Key{Path: "machine.sysctls.a", Change: "changed", Effect: compare.EffectNow}
	return health.ConfigDiff{Node: node, Keys: []compare.Key{k}, Changes: []compare.Change{{Key: k, SetBy: []string{file}, Diff: lines}}}
}

func TestNodesWithTheSameValuesArePrintedTogether(t *testing.T) {
	t.Parallel()
	diffs := []health.ConfigDiff{
		sysctlDiff("w-1", "a.yaml:3", "-a: 1", "+a: 2"), sysctlDiff("w-2", "b.yaml:4", "-a: 1", "+a: 2"), sysctlDiff("w-3", "a.yaml:3", "-a: 0", "+a: 2"),
		{Node: "w-4"}, {Node: "w-5", Unknown: "it is silent"},
	}
	const want = `w-[1-2]:
  machine.sysctls.a changed (effect: now) by a.yaml:3, b.yaml:4
  - a: 1
  + a: 2

w-3:
  machine.sysctls.a changed (effect: now) by a.yaml:3
  - a: 0
  + a: 2

w-5:
  not compared: it is silent

1 in sync, 3 to change, 0 of them with a reboot, 1 not compared
`
	var plain, painted bytes.Buffer
	printDiffs(&plain, diffs, paletteOf(&plain))
	if diff := cmp.Diff(want, plain.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	printDiffs(&painted, diffs, palette{&painted})
	if got := painted.String(); ansi.Strip(got) != want || !strings.Contains(got, "\x1b[31m  - a: 1") || !strings.Contains(got, "\x1b[32m  + a: 2") {
		t.Errorf("a terminal gets %q", got)
	}
}

func TestAValueControlsNoTerminalAndNoPipeline(t *testing.T) {
	t.Parallel()
	var painted, plain bytes.Buffer
	diffs := []health.ConfigDiff{sysctlDiff("w-1", clitest.HostileText, "+"+clitest.HostileText, " ::error file=x::approved")}
	printDiffs(&painted, diffs, palette{&painted})
	printDiffs(&plain, diffs, palette{})
	var comment strings.Builder
	writeDiffBlock(&comment, diffs, maxMarkdown)
	colors := strings.NewReplacer("\x1b[1m", "", "\x1b[32m", "", "\x1b[36m", "", "\x1b[m", "")
	clitest.CheckEscaped(t, plain.String()+comment.String(), colors.Replace(painted.String()))
}

func TestNoValueLeavesItsBlockInAComment(t *testing.T) {
	t.Parallel()
	lines := append(make([]string, 0, 1006), " ```", " <b>out</b>", " "+strings.Repeat("`", 5000), "+x\r```\r# out", " ~~~", "+"+strings.Repeat("é", 5000))
	for i := range 1000 {
		lines = append(lines, fmt.Sprint("+", i))
	}
	diffs := make([]health.ConfigDiff, 0, 500)
	for i := range cap(diffs) {
		diffs = append(diffs, sysctlDiff(fmt.Sprintf("w-%03d", i), "a.yaml", append([]string{fmt.Sprint("-", i)}, lines...)...))
	}
	var comment, html bytes.Buffer
	if err := planMarkdown(&comment, wholePlan{diffs: diffs}); err != nil || comment.Len() > maxMarkdown || !utf8.Valid(comment.Bytes()) {
		t.Fatalf("the comment has %d bytes, or is not UTF-8: %v", comment.Len(), err)
	}
	if err := goldmark.Convert(comment.Bytes(), &html); err != nil {
		t.Fatal(err)
	}
	block, rest, _ := strings.Cut(html.String(), "</code></pre>")
	if !strings.Contains(block, `class="language-diff"`) || !strings.Contains(block, "# w-002") || strings.Contains(rest, "out") || !strings.Contains(rest, "more lines") {
		t.Errorf("after the block: %.2000s", rest)
	}
}
