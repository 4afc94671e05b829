package cli_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	gogit "github.com/go-git/go-git/v5"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestTheHistorySaysWhoAskedForARunAndHowItEnded(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	on := func(args ...string) result { return provision(t, append(args, "--config", f.ConfigFile())...) }
	if r := on("history"); r.status != exitDone || len(strings.Split(strings.TrimSpace(r.out), "\n")) > 1 {
		t.Errorf("before any run: status %d\n%s%s", r.status, r.out, r.err)
	}
	if r := on("--cluster", "demo", "--yes"); r.status != exitDone {
		t.Fatalf("status %d\n%s", r.status, r.err)
	}
	r := on("history", "--cluster", "demo")
	for _, want := range []string{"install maintenance", " done ", userName()} {
		if !strings.Contains(r.out, want) {
			t.Errorf("the history lacks %q:\n%s%s", want, r.out, r.err)
		}
	}
	var past []store.Past
	if err := json.Unmarshal([]byte(on("history", "-o", "json").out), &past); err != nil || len(past) != 1 || past[0].Nodes != 2 || past[0].Finished.IsZero() {
		t.Errorf("in JSON: %+v, %v", past, err)
	}
	if r := on("history", "--cluster", "nowhere"); r.status != exitUsage {
		t.Errorf("with an unknown cluster: status %d\n%s", r.status, r.err)
	}
}

func newestPast(t *testing.T, f *fleet.Fleet) store.Past {
	t.Helper()
	var past []store.Past
	if r := provision(t, "history", "-o", "json", "--config", f.ConfigFile()); json.Unmarshal([]byte(r.out), &past) != nil || len(past) == 0 {
		t.Fatalf("no history: %s%s", r.out, r.err)
	}
	return past[0]
}

func TestTheHistoryNamesTheCommitOfACheckout(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	run := func() store.PastCommit {
		t.Helper()
		provision(t, "--cluster", "demo", "--yes", "--config", f.ConfigFile()).says(t, exitDone)
		return newestPast(t, f).Commit
	}
	repo, err := gogit.PlainInit(folderOf(f), false)
	if err != nil {
		t.Fatal(err)
	}
	r := &signedRepository{t: t, repo: repo}
	put(t, f, ".gitignore", "/*\n")
	if r.commit("Something else", false); run() != (store.PastCommit{}) {
		t.Error("the history names a commit that does not have the inventory")
	}
	put(t, f, ".gitignore", "/*\n!/nodes\n*.key\n")
	hash := r.commit("Add \x1b[2Jrack\u202e 12"+strings.Repeat("é", 500)+"\n\nWhy.", false)
	put(t, f, "nodes/demo/secret.key", "ignored")
	got := run()
	if got.Hash != hash || got.Author != "Ann <ann@example.com>" || !strings.HasPrefix(got.Subject, "Add  [2Jrack  12é") || utf8.RuneCountInString(got.Subject) > 120 || got.Dirty {
		t.Errorf("a clean checkout at %s gives %+v", hash, got)
	}
	edit(t, f, "nodes/demo/node-01.yaml", "install: true", "install: true # edited")
	if got := run(); got.Hash != hash || !got.Dirty {
		t.Errorf("an edited checkout gives %+v", got)
	}
	provision(t, "history", "--config", f.ConfigFile()).says(t, exitDone, hash[:7]+"-dirty Add", "(Ann)")
}

// It sets a variable, so it must not run in parallel.
func TestTheHistoryNamesTheUserBehindSudo(t *testing.T) {
	needs.Root(t)
	f := startFleet(t, fleet.Config{Nodes: 1})
	by := func(user string) string {
		t.Helper()
		t.Setenv("SUDO_USER", user)
		provision(t, "--cluster", "demo", "--yes", "--config", f.ConfigFile()).says(t, exitDone)
		return newestPast(t, f).By
	}
	if got := by("alice"); got != "a command of alice (sudo)" {
		t.Errorf("a command's own daemon names %q", got)
	}
	startDaemon(t, f) // under alice's sudo
	if got := []string{by("bob"), by("")}; got[0] != "bob (sudo)" || got[1] != "root" {
		t.Errorf("the daemon names %q", got)
	}
}
