// Package gittest creates repositories that a test may commit to while the program polls them.
package gittest

import (
	"os"
	"path/filepath"
	"testing"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/storage"
)

// Init creates a repository with the branch main in dir.
func Init(t *testing.T, dir string) *gogit.Repository {
	t.Helper()
	options := &gogit.PlainInitOptions{InitOptions: gogit.InitOptions{DefaultBranch: plumbing.Main}}
	repository, err := gogit.PlainInitWithOptions(dir, options)
	if err != nil {
		t.Fatal(err)
	}
	repository.Storer = atomicRefs{Storer: repository.Storer, gitDir: filepath.Join(dir, gogit.GitDirName)}
	return repository
}

type atomicRefs struct {
	storage.Storer
	gitDir string
}

// SetReference renames the new value into place, as git does. go-git truncates the file and then writes it, so a
// concurrent reader may find the branch empty.
func (a atomicRefs) SetReference(ref *plumbing.Reference) error {
	path := filepath.Join(a.gitDir, ref.Name().String())
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	value := ref.Strings()[1]
	staged := filepath.Join(a.gitDir, "ref.lock")
	if err := os.WriteFile(staged, []byte(value+"\n"), 0o600); err != nil {
		return err
	}
	return os.Rename(staged, path)
}
