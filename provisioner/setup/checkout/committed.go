package checkout

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// Committed returns the path of a file from the top of its repository, and its content in the commit that is checked out.
// The path is empty if that commit does not have it.
func Committed(file string) (name string, content []byte) {
	file = Resolved(file)
	top := Top(filepath.Dir(file))
	name, _ = filepath.Rel(top, file) // it is empty without a top
	tree, err := treeAt(top, "HEAD")
	if err != nil {
		return "", nil
	}
	found, err := tree.File(filepath.ToSlash(name))
	if err != nil {
		return "", nil
	}
	text, err := found.Contents()
	if err != nil {
		return "", nil
	}
	return name, []byte(text)
}

// Export writes the regular files that a revision has in a folder of a working copy to an empty directory.
func Export(folder, revision, to string) error {
	top := Top(folder)
	tree, err := treeAt(top, revision)
	if err != nil {
		return err
	}
	if name, _ := filepath.Rel(top, Resolved(folder)); name != "." { // both are absolute
		if tree, err = tree.Tree(filepath.ToSlash(name)); err != nil {
			return err
		}
	}
	root, err := os.OpenRoot(to)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	return tree.Files().ForEach(func(f *object.File) error {
		text, err := f.Contents()
		if mode, _ := f.Mode.ToOSFileMode(); err != nil || !mode.IsRegular() {
			return err
		}
		return errors.Join(root.MkdirAll(filepath.Dir(f.Name), 0o700), root.WriteFile(f.Name, []byte(text), 0o600))
	})
}

func treeAt(top, revision string) (*object.Tree, error) {
	if top == "" {
		return nil, errors.New("not in a git repository")
	}
	repository, err := open(top)
	if err != nil {
		return nil, err
	}
	hash, err := repository.ResolveRevision(plumbing.Revision(revision))
	if err != nil {
		return nil, err
	}
	commit, err := repository.CommitObject(*hash)
	if err != nil {
		return nil, err
	}
	return commit.Tree()
}
