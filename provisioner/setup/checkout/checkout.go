// Package checkout compares a working copy with a commit of its repository.
package checkout

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

func open(folder string) (*git.Repository, error) {
	return git.PlainOpenWithOptions(folder, &git.PlainOpenOptions{DetectDotGit: true, EnableDotGitCommonDir: true})
}

// Head returns the hash of the commit that is checked out around a folder, or "".
func Head(folder string) string {
	repository, err := open(folder)
	if err != nil {
		return ""
	}
	head, err := repository.Head()
	if err != nil {
		return ""
	}
	return head.Hash().String()
}

// HasCommit reports whether the repository around a folder has a commit.
func HasCommit(folder, hash string) bool {
	repository, err := open(folder)
	if err == nil {
		_, err = repository.CommitObject(plumbing.NewHash(hash))
	}
	return err == nil
}

// IsBehind reports whether the history of what is checked out around a folder is known to lack a commit.
func IsBehind(folder, hash string) bool {
	repository, err := open(folder)
	if err != nil {
		return false
	}
	wanted, errWanted := repository.CommitObject(plumbing.NewHash(hash))
	head, errHead := repository.CommitObject(plumbing.NewHash(Head(folder)))
	if errWanted != nil || errHead != nil {
		return false
	}
	has, err := wanted.IsAncestor(head)
	return err == nil && !has
}

// Commit describes a commit. Its texts are as git has them, and may be hostile.
type Commit struct{ Hash, Author, Subject string }

// HeadCommit returns the commit that is checked out around an absolute folder. It is not found if it has nothing in
// that folder, because the repository is then about something else.
func HeadCommit(folder string) (_ Commit, found bool) {
	repository, err := open(folder)
	if err != nil {
		return Commit{}, false
	}
	c, err := repository.CommitObject(plumbing.NewHash(Head(folder)))
	if err != nil {
		return Commit{}, false
	}
	tree, errTree := c.Tree()
	name, err := filepath.Rel(Top(folder), folder)
	if errTree != nil || err != nil || len(hashesIn(tree, name)) == 0 {
		return Commit{}, false
	}
	subject, _, _ := strings.Cut(strings.TrimSpace(c.Message), "\n")
	return Commit{Hash: c.Hash.String(), Author: c.Author.String(), Subject: subject}, true
}

// Differing returns the files in a folder and at more paths that are not as in a commit, from the top of the repository. All
// paths are absolute. It leaves out what is outside of the repository, and names that begin with a dot, as the inventory does.
func Differing(folder, commit string, more []string) ([]string, error) {
	repository, err := open(folder)
	if err != nil {
		return nil, errors.New("it is not in a readable git repository")
	}
	work, err := repository.Worktree()
	if err != nil {
		return nil, err
	}
	c, err := repository.CommitObject(plumbing.NewHash(commit))
	if err != nil {
		return nil, errors.New("its repository does not have the commit; fetch it")
	}
	tree, err := c.Tree()
	if err != nil {
		return nil, err
	}
	root, differing := work.Filesystem.Root(), map[string]bool{}
	for _, whole := range append(slices.Clip(more), folder) {
		if name, err := filepath.Rel(resolved(root), resolved(whole)); err == nil && filepath.IsLocal(name) {
			committed, present := hashesIn(tree, name), hashesAt(root, name)
			for _, file := range slices.AppendSeq(slices.Collect(maps.Keys(committed)), maps.Keys(present)) {
				if committed[file] != present[file] {
					differing[file] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(differing)), nil
}

// resolved returns a path without links. Its end need not exist.
func resolved(whole string) string {
	if found, err := filepath.EvalSymlinks(whole); err == nil {
		return found
	} else if whole == filepath.Dir(whole) {
		return whole
	}
	return filepath.Join(resolved(filepath.Dir(whole)), filepath.Base(whole))
}

// hashesIn returns the files at or below a path of a commit.
func hashesIn(top *object.Tree, name string) map[string]plumbing.Hash {
	hashes, tree := map[string]plumbing.Hash{}, top
	if name != "." {
		entry, err := top.FindEntry(name)
		if err != nil {
			return nil
		}
		if tree, err = top.Tree(name); err != nil || entry.Mode != filemode.Dir {
			return map[string]plumbing.Hash{name: entry.Hash}
		}
	}
	walker := object.NewTreeWalker(tree, true, nil)
	defer walker.Close()
	for below, entry, err := walker.Next(); err == nil; below, entry, err = walker.Next() { // what cannot be read counts as a difference
		if entry.Mode.IsFile() && !strings.Contains("/"+below, "/.") {
			hashes[path.Join(name, below)] = entry.Hash
		}
	}
	return hashes
}

// hashesAt returns the files at or below a path of a working copy.
func hashesAt(root, name string) map[string]plumbing.Hash {
	hashes, files := map[string]plumbing.Hash{}, os.DirFS(root)
	_ = fs.WalkDir(files, name, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // it counts as missing
		case file != name && strings.HasPrefix(entry.Name(), "."):
			if entry.IsDir() {
				return fs.SkipDir
			}
		case entry.Type() == fs.ModeSymlink:
			target, _ := fs.ReadLink(files, file)
			hashes[file] = plumbing.ComputeHash(plumbing.BlobObject, []byte(target))
		case entry.Type().IsRegular():
			content, _ := fs.ReadFile(files, file)
			hashes[file] = plumbing.ComputeHash(plumbing.BlobObject, content)
		}
		return nil //nolint:nilerr // see the first case
	})
	return hashes
}
