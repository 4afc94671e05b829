package cli_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/gittest"
)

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
	repository := gittest.Init(t, folderOf(s.Fleet))
	commit := commitAll(t, repository)
	edit(t, s.Fleet, "provision.yaml", "talos:\n", fmt.Sprintf("serve:\n  git: {url: 'file://%s', branch: main, path: nodes, allow: {%s}}\ntalos:\n", folderOf(s.Fleet), allowBMCFiles(s.Fleet)))
	startDaemon(t, s.Fleet)
	advice := regexp.MustCompile(`echo .*`).FindString(s.provision("plan").err)
	var plan printedPlan
	clean := s.provision("plan", "-o", "json")
	if err := json.Unmarshal([]byte(clean.out), &plan); err != nil || plan.Inventory.Commit != commit || !plan.Inventory.Daemon {
		t.Errorf("%v: %s%s", err, clean.out, clean.err)
	}

	// This repository has its talosconfig in plain text, which deserves the one warning.
	if strings.Count(clean.err, "warning:") != 1 || !strings.Contains(clean.err, "configs/prod/talosconfig") {
		t.Errorf("the warnings about a checkout without edits:\n%s", clean.err)
	}

	put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.a: '1'}}")
	s.provision("config", "diff").says(t, exitFailed, "2 to change", "a working copy of commit "+commit[:12])
	s.provision("config", "apply", "--no-drain", "--dry-run").says(t, exitDone, "2 to change", "a working copy of commit "+commit[:12], "p.yaml")

	if out, err := exec.CommandContext(t.Context(), "sh", "-c", advice).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", advice, err, out)
	}
	s.provision("suspend", "--state", t.TempDir()).says(t, exitRefused, filepath.Join(folderOf(s.Fleet), "state"))
}
