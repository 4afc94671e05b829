package checkout

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
)

// Top returns the top of the working copy around a folder, without links, or "".
func Top(folder string) string {
	for dir := Resolved(folder); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(filepath.Join(dir, ".git")); err == nil {
			return dir
		}
	}
	return ""
}

// Resolved returns the absolute path without links. Its end need not exist.
func Resolved(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		path = whole
	}
	return resolved(path)
}

// Upstream is the branch of a remote that a working copy follows. What is not known is empty.
type Upstream struct {
	// URL is as git has it, and may contain credentials.
	URL, Branch string
	// Local is the branch that is checked out.
	Local string
	// Unpushed means that the last fetch or push has left another commit there than Local has.
	Unpushed bool
}

// UpstreamOf returns what the current branch tracks, or else the branch of the same name in origin.
func UpstreamOf(folder string) (u Upstream) {
	repository, err := open(folder)
	if err != nil {
		return u
	}
	if head, err := repository.Reference(plumbing.HEAD, false); err == nil && head.Target().IsBranch() {
		u.Local = head.Target().Short()
	}
	u.Branch = u.Local
	config, err := repository.Config()
	if err != nil {
		return u
	}
	name := "origin"
	if b := config.Branches[u.Local]; b != nil && config.Remotes[b.Remote] != nil {
		name, u.Branch = b.Remote, cmp.Or(b.Merge.Short(), u.Local)
	}
	if remote := config.Remotes[name]; remote != nil && len(remote.URLs) > 0 {
		pushed, err := repository.Reference(plumbing.NewRemoteReferenceName(name, u.Branch), true)
		u.URL, u.Unpushed = remote.URLs[0], err != nil || pushed.Hash().String() != Head(folder)
	}
	return u
}

// IsPushed reports whether a branch of a remote is known to have a file as it is now. It needs no branch to be checked out.
func IsPushed(file string, content []byte) bool {
	file = Resolved(file)
	repository, err := open(filepath.Dir(file))
	if err != nil {
		return false
	}
	name, errName := filepath.Rel(Top(filepath.Dir(file)), file)
	references, err := repository.References()
	if err != nil || errName != nil {
		return false
	}
	defer references.Close()
	for reference, err := references.Next(); err == nil; reference, err = references.Next() {
		if reference.Name().IsRemote() && hasFile(repository, reference.Hash(), filepath.ToSlash(name), content) {
			return true
		}
	}
	return false
}

func hasFile(repository *git.Repository, hash plumbing.Hash, name string, content []byte) bool {
	commit, err := repository.CommitObject(hash)
	if err != nil {
		return false
	}
	file, err := commit.File(name)
	return err == nil && file.Hash == plumbing.ComputeHash(plumbing.BlobObject, content)
}
