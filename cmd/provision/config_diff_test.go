package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"
	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/google/go-cmp/cmp"
	"github.com/yuin/goldmark"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/health"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func sysctlDiff(node, file string, lines ...string) health.ConfigDiff {
	k := machineconfig.Key{Path: "machine.sysctls.a", Change: "changed", Effect: machineconfig.EffectNow}
	return health.ConfigDiff{Node: node, Keys: []machineconfig.Key{k}, Changes: []machineconfig.Change{{Key: k, SetBy: []string{file}, Diff: lines}}}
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
	diffs := []health.ConfigDiff{sysctlDiff("w-1", nasty, "+"+nasty, " ::error file=x::approved")}
	printDiffs(&painted, diffs, palette{&painted})
	printDiffs(&plain, diffs, palette{})
	var comment strings.Builder
	writeDiffBlock(&comment, diffs, maxMarkdown)
	colors := strings.NewReplacer("\x1b[1m", "", "\x1b[32m", "", "\x1b[36m", "", "\x1b[m", "")
	sendsNothingNasty(t, result{out: plain.String() + comment.String(), err: colors.Replace(painted.String())})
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

func TestI9OnlyPlainValuesAreShownAndOnlyByTheDiff(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne})
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "../../p.yaml", "../../p.yaml, ../../private.yaml, 'exec:cat ../../printed.yaml'")
	put(t, s.Fleet, ".gitignore", "/private.yaml\n")
	write := func(n string) {
		put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.a: public"+n+"}, registries: {config: {a.example: {auth: {username: me, password: planted-plain"+n+"}}}}}")
		put(t, s.Fleet, "private.yaml", "machine: {sysctls: {planted.key: planted-ignored"+n+"}}")
		put(t, s.Fleet, "printed.yaml", "machine: {nodeLabels: {a: planted-printed"+n+"}}")
	}
	write("1")
	applied := s.apply("--single-node")
	applied.says(t, exitDone, "2 changed", "inventory: directory ")
	write("2")
	table, data, comment := s.provision("config", "diff"), s.provision("config", "diff", "-o", "json"), s.provision("plan", "-o", "markdown")
	table.says(t, exitFailed, "node-[01-02]:", "(effect: now) by p.yaml:1\n  - vm.a: public1\n  + vm.a: public2\n", "+ password: (hidden)", "inventory: directory ")
	comment.says(t, exitDone, "```diff\n# node-[01-02]\n", "- vm.a: public1\n+ vm.a: public2\n", "inventory: directory ")
	if !json.Valid([]byte(data.out)) || !strings.Contains(data.out, `"+vm.a: public2"`) {
		t.Errorf("the JSON is %s", data.out)
	}
	others := fmt.Sprint(applied, s.provision("plan", "-o", "json"), s.provision("cluster", "health", "prod", "-o", "json"), s.provision("events", "-o", "json"))
	state := os.DirFS(filepath.Join(folderOf(s.Fleet), "state"))
	files, _ := fs.Glob(state, "*.db")
	for _, name := range files {
		content, _ := fs.ReadFile(state, name)
		others += string(content)
	}
	if all := fmt.Sprint(table, data, comment); len(files) == 0 || strings.Contains(all+others, "planted") || strings.Contains(others, "public1") || strings.Contains(others, "public2") {
		t.Errorf("a value is shown or stored:\n%s\n%.20000q", all, others)
	}
}

func commitAll(t *testing.T, repository *gogit.Repository) string {
	t.Helper()
	tree, err := repository.Worktree()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"nodes", "configs", "p.yaml"} {
		if _, err := tree.Add(name); err != nil {
			t.Fatal(err)
		}
	}
	hash, err := tree.Commit("nodes", &gogit.CommitOptions{Author: &object.Signature{Name: "Ann", Email: "ann@example.com", When: time.Now()}})
	if err != nil {
		t.Fatal(err)
	}
	return hash.String()
}

func TestBesideADaemonACommandNamesItsCommitAndWarnsOfALocalEdit(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne})
	repository, err := gogit.PlainInitWithOptions(folderOf(s.Fleet), &gogit.PlainInitOptions{InitOptions: gogit.InitOptions{DefaultBranch: "refs/heads/main"}})
	if err != nil {
		t.Fatal(err)
	}
	commit := commitAll(t, repository)
	edit(t, s.Fleet, "provision.yaml", "talos:\n", fmt.Sprintf("serve:\n  git: {url: 'file://%s', branch: main, path: nodes, allow: {%s}}\ntalos:\n", folderOf(s.Fleet), allowBMCFiles(s.Fleet)))
	startDaemon(t, s.Fleet)
	var plan wholePlan
	clean := s.provision("plan", "-o", "json")
	if err := json.Unmarshal([]byte(clean.out), &plan); err != nil || plan.Inventory.Commit != commit || !plan.Inventory.Daemon || strings.Contains(clean.err, "warning:") {
		t.Errorf("%v: %s%s", err, clean.out, clean.err)
	}
	put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.a: '1'}}")
	s.provision("config", "diff").says(t, exitFailed, "2 to change", "a working copy of commit "+commit[:12])
	s.provision("config", "apply", "--no-drain", "--dry-run").says(t, exitDone, "0 to change", "the daemon's, commit "+commit[:12], "differs from that commit in p.yaml:")
}
