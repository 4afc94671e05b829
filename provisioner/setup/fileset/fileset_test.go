package fileset

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

var (
	oldTree = map[string]string{"changed": "old", "removed": "old"}
	newTree = map[string]string{"changed": "new", "keys/.gitignore": "/secret\n", "keys/secret": "MARKED", "empty": ""}
)

// newChange returns a repository with oldTree, and the set that turns it into newTree.
func newChange(t *testing.T) (string, *Set) {
	t.Helper()
	dir, set := t.TempDir(), new(Set)
	for name, text := range oldTree {
		clitest.WriteFile(t, filepath.Join(dir, name), text)
	}
	clitest.CommitFolder(t, dir)
	set.Ignore(filepath.Join(dir, "keys"), "secret")
	set.Add(File{Path: filepath.Join(dir, "keys/secret"), After: []byte("MARKED"), Secret: true})
	set.Add(File{Path: filepath.Join(dir, "empty"), After: []byte{}})
	set.Put(File{Path: filepath.Join(dir, "removed")})
	set.Put(File{Path: filepath.Join(dir, "changed"), After: []byte("new")})
	return dir, set
}

func wantTree(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasPrefix(name, ".git/") {
			return err
		}
		content, err := Read(filepath.Join(dir, name))
		got[name] = string(content)
		return err
	})
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
}

// killAfter leaves what a process leaves that dies after some files, while it writes the next one.
func killAfter(t *testing.T, dir string, set *Set, count int) {
	t.Helper()
	journal, err := beginJournal(dir, set.files)
	err = errors.Join(err, journal.Close(), os.Mkdir(filepath.Join(dir, "keys"), 0o700))
	for _, f := range set.files[:count] {
		err = errors.Join(err, f.apply(t.Context()))
	}
	next := set.files[min(count, len(set.files)-1)]
	scratch, errScratch := lockScratch(scratchOf(next.Path))
	if err := errors.Join(err, errScratch, scratch.Close()); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, filepath.Join(scratch.Name(), "pending"), string(next.After))
}

func TestI25TheNextRunFinishesASetAfterAKillAtAnyFile(t *testing.T) {
	t.Parallel()
	for count, want := range []map[string]string{oldTree, newTree, newTree, newTree, newTree, newTree} {
		dir, set := newChange(t)
		killAfter(t, dir, set, count)
		if status := clitest.RunGit(t, dir, "status", "--short", "--untracked-files=all"); strings.Contains(status, "secret") || strings.Contains(status, ".provision") {
			t.Errorf("after %d files, git would commit:\n%s", count, status)
		}
		if _, err := Finish(t.Context(), dir); err != nil {
			t.Error(err)
		}
		wantTree(t, dir, want)
	}
}

func TestAJournalIsNotReplayedOverAnEditOrFromACommit(t *testing.T) {
	t.Parallel()
	for name, meddle := range map[string]func(dir string){
		"an edit":  func(dir string) { clitest.WriteFile(t, filepath.Join(dir, "changed"), "edited") },
		"a commit": func(dir string) { clitest.RunGit(t, dir, "add", "--force", journalIn(dir)) },
	} {
		dir, set := newChange(t)
		killAfter(t, dir, set, 1)
		meddle(dir)
		written, err := Finish(t.Context(), dir)
		if err == nil || len(written) > 0 {
			t.Fatalf("after %s, it wrote %q: %v", name, written, err)
		}
		if clitest.RunRemedy(t, dir, err.Error(), "rm "); IsUnfinished(dir) {
			t.Errorf("after %s, the remedy leaves the journal", name)
		}
	}
}

func TestAHangupDoesNotEndAWrite(t *testing.T) {
	dir, set := newChange(t)
	set.Verify = func() error { return exec.CommandContext(t.Context(), "sh", "-c", "kill -HUP $PPID").Run() }
	if err := set.Write(t.Context(), dir); err != nil {
		t.Fatal(err)
	}
	wantTree(t, dir, newTree)
}

func TestI25ARefusedFileTakesTheWholeSetBack(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		last File
		want error
	}{
		"a tracked secret":    {File{Path: "changed", Before: []byte("new"), After: []byte("MARKED"), Secret: true}, protection.ErrExposed},
		"an untracked secret": {File{Path: "other", After: []byte("MARKED"), Secret: true}, protection.ErrExposed},
		"a file that exists":  {File{Path: "changed", After: []byte("other")}, errModified},
	} {
		dir, set := newChange(t)
		tt.last.Path = filepath.Join(dir, tt.last.Path)
		set.Add(tt.last)
		if err := set.Write(t.Context(), dir); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v", name, err)
		}
		wantTree(t, dir, oldTree)
	}
}

func TestASetThatIsBeingWrittenIsLeftToItsWriter(t *testing.T) {
	t.Parallel()
	dir, set := newChange(t)
	set.Verify = func() error {
		_, err := Finish(t.Context(), dir)
		return err
	}
	if err := set.Write(t.Context(), dir); err == nil {
		t.Error("a second command took the journal")
	}
	wantTree(t, dir, oldTree)
}

func TestOnlyTheOwnerCanReadNewSecrets(t *testing.T) {
	t.Parallel()
	dir, set := newChange(t)
	set.PrivateDir = filepath.Join(dir, "keys")
	if err := set.Write(t.Context(), dir); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"keys", "keys/secret"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
}
