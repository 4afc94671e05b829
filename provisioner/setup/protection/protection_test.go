package protection_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

func newRepository(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"tracked", "forced", "a.crypt", "a.locked", "a.tidy", "a.lfs"} {
		clitest.WriteFile(t, filepath.Join(dir, name), "key: value\n")
	}
	clitest.CommitFolder(t, dir)
	clitest.WriteFile(t, filepath.Join(dir, ".gitignore"), "ignored\nforced\n*.key\n!included.key\n")
	clitest.WriteFile(t, filepath.Join(dir, ".git/info/exclude"), "excluded\n")
	clitest.WriteFile(t, filepath.Join(dir, ".gitattributes"), "*.crypt filter=crypt\n*.locked filter=locked\n*.tidy filter=tidy\n*.lfs filter=lfs\n")
	for name, program := range map[string]string{"crypt": "tr a-z n-za-m", "tidy": "tr -d ' '", "lfs": "cksum"} {
		clitest.RunGit(t, dir, "config", "filter."+name+".clean", program)
	}
	if err := os.Symlink("tracked", filepath.Join(dir, "link.key")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestTheLevelIsWhatGitWouldCommit(t *testing.T) {
	t.Parallel()
	dir := newRepository(t)
	for level, names := range map[protection.Level][]string{
		protection.Tracked:      {"tracked", "forced", "link.key", "a.locked", "a.tidy", "a.lfs"},
		protection.Untracked:    {"new", "track*", "included.key"},
		protection.Ignored:      {"ignored", "excluded", "new/a.key"},
		protection.Filter:       {"a.crypt", "new/b.crypt"},
		protection.NoRepository: {"../outside"},
	} {
		for _, name := range names {
			if got := protection.Of(t.Context(), filepath.Join(dir, name), nil); got != level {
				t.Errorf("%s is %s, want %s", name, got, level)
			}
		}
	}
}

func TestAHostWithoutGitStillKnowsACommittedFile(t *testing.T) {
	dir := newRepository(t)
	t.Setenv("PATH", t.TempDir())
	for name, want := range map[string]protection.Level{"forced": protection.Tracked, "ignored": protection.Ignored, "new": protection.Untracked} {
		if got := protection.Of(t.Context(), filepath.Join(dir, name), nil); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
}

func TestALockedFilterRefusesASecretUntilItIsSetUp(t *testing.T) {
	t.Parallel()
	dir := newRepository(t)
	file := filepath.Join(dir, "a.locked")
	check := func() error { return protection.Of(t.Context(), file, nil).Check(t.Context(), file) }
	if err := check(); !errors.Is(err, protection.ErrExposed) || strings.Contains(err.Error(), "--cached") {
		t.Errorf("want a refusal that keeps the file in git, got %v", err)
	}
	clitest.RunGit(t, dir, "config", "filter.locked.clean", "tr a-z n-za-m")
	if err := check(); err != nil {
		t.Error(err)
	}
}
