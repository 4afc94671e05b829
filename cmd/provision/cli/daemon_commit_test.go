package cli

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
		a := &app{rule: ruleOf(command), flags: flags{config: filepath.Join(folder, "daemon.yaml")}}
		a.loaded.Store(&c)
		if got := a.findHostFile("bmc-ca.pem"); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
}

func TestI24ARevertEntersACloneIfItsReaderIsInNone(t *testing.T) {
	t.Parallel()
	clone := t.TempDir()
	clitest.RunGit(t, clone, "init", "-q")
	a := &app{}
	if got := a.enterClone("git push"); got != "git push" {
		t.Errorf("in a clone: %s", got)
	}
	a.commit.Store(&daemonCommit{clone: clone})
	if got, want := a.enterClone("git push"), "cd "+clone+" && git push"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
