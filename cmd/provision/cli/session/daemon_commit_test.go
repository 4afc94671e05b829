package session

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestI26ACommandFindsARelativeFileBesideTheDaemonsSettingsButTheDaemonDoesNot(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	beside := filepath.Join(folder, "bmc-ca.pem")
	if err := os.WriteFile(beside, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var c settings.File
	c.Serve.Git.URL = "https://git.example/fleet.git"
	// The daemon's allowlist has judged the path from its working directory.
	for command, want := range map[string]string{"bmc info": beside, "doctor": beside, "serve": "bmc-ca.pem"} {
		a := &App{Rule: RuleOf(command), Flags: Flags{Config: filepath.Join(folder, "daemon.yaml")}}
		a.Loaded.Store(&c)
		if got := FindHostFile(a, "bmc-ca.pem"); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
}

func TestI24ARevertEntersACloneIfItsReaderIsInNone(t *testing.T) {
	t.Parallel()
	clone := t.TempDir()
	clitest.RunGit(t, clone, "init", "-q")
	a := &App{}
	if got := enterClone(a, "git push"); got != "git push" {
		t.Errorf("in a clone: %s", got)
	}
	a.commit.Store(&DaemonCommit{clone: clone})
	if got, want := enterClone(a, "git push"), "cd "+clone+" && git push"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
