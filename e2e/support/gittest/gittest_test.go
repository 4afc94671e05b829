package gittest_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/talos-provision/provision/e2e/support/gittest"
)

func TestACommitDoesNotRewriteTheBranchUnderAReader(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	tree, err := gittest.Init(t, dir).Worktree()
	if err != nil {
		t.Fatal(err)
	}
	readers := map[string]*os.File{}
	for _, subject := range []string{"first", "second"} {
		hash, err := tree.Commit(subject, &gogit.CommitOptions{Author: &object.Signature{Name: "test"}, AllowEmptyCommits: true})
		if err != nil {
			t.Fatal(err)
		}
		branch, err := os.Open(filepath.Join(dir, ".git", "refs", "heads", "main"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = branch.Close() })
		readers[hash.String()] = branch
	}
	for want, branch := range readers {
		got, err := io.ReadAll(branch)
		if err != nil || strings.TrimSpace(string(got)) != want {
			t.Errorf("a reader that opened the branch at %s got %q: %v", want, got, err)
		}
	}
}
