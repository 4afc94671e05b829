package checkout_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

func TestOnlyTheNamedPathsOfAWorkingCopyAreCompared(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(text string, names ...string) {
		for _, name := range names {
			file := filepath.Join(root, name)
			must(errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)))
		}
	}
	write("a", "nodes/k/edited.yaml", "nodes/k/same.yaml", "nodes/.hidden", "all/gone.yaml", "p.yaml", "README.md")
	folder, more := filepath.Join(root, "nodes"), []string{filepath.Join(root, "all"), filepath.Join(root, "p.yaml"), filepath.Join(root, "never"), t.TempDir()}
	if _, err := checkout.Differing(folder, "0123", more); err == nil || checkout.Head(folder) != "" {
		t.Error("a folder without a repository was compared")
	}
	repository, err := git.PlainInit(root, false)
	must(err)
	work, err := repository.Worktree()
	must(err)
	must(work.AddWithOptions(&git.AddOptions{All: true}))
	commit, err := work.Commit("first", &git.CommitOptions{Author: &object.Signature{Name: "Ann"}})
	must(err)
	if files, err := checkout.Differing(folder, checkout.Head(folder), more); err != nil || len(files) > 0 {
		t.Errorf("a clean working copy differs in %q: %v", files, err)
	}
	if _, err := checkout.Differing(folder, "0123", more); err == nil {
		t.Error("an unknown commit was compared")
	}
	write("b", "nodes/k/edited.yaml", "nodes/k/new.yaml", "nodes/.hidden", "p.yaml", "README.md")
	must(os.RemoveAll(filepath.Join(root, "all")))
	files, err := checkout.Differing(folder, commit.String(), more)
	if want := []string{"all/gone.yaml", "nodes/k/edited.yaml", "nodes/k/new.yaml", "p.yaml"}; err != nil || !slices.Equal(files, want) {
		t.Errorf("%q differ, want %q: %v", files, want, err)
	}
}
