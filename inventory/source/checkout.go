package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

// maxLink limits the target of a symbolic link, in bytes.
const maxLink = 4096

// checkout writes the files of a commit. It never writes outside of the folder, whatever the commit
// contains. It does not use go-git's Worktree, which makes links that lead out, has no limits, and
// ends without an error at a folder that is missing in the repository.
type checkout struct {
	repository *gogit.Repository
	maxBytes   int64
	what       string // for messages

	root       *os.Root
	links      []link
	entries    int
	bytes      int64
	submodules int
}

type link struct{ name, target string }

func (c *checkout) into(ctx context.Context, hash, folder string) error {
	commit, err := c.repository.CommitObject(plumbing.NewHash(hash))
	if err != nil {
		return err
	}
	c.root, err = os.OpenRoot(folder)
	if err != nil {
		return c.written(".", err)
	}
	defer func() { _ = c.root.Close() }()
	if err := c.tree(ctx, commit.TreeHash, ".", 0); err != nil {
		return err
	}
	return c.link()
}

func (c *checkout) tree(ctx context.Context, hash plumbing.Hash, folder string, depth int) error {
	if depth > maxDepth {
		return &Refusal{Reason: TooLarge, Err: fmt.Errorf("%s nests directories deeper than %d: remove them", c.what, maxDepth)}
	}
	tree, err := c.repository.TreeObject(hash)
	if err != nil {
		return err
	}
	for _, entry := range tree.Entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		if c.entries++; c.entries > maxEntries {
			return &Refusal{Reason: TooLarge, Err: fmt.Errorf("%s has more than %d files: keep the inventory in a separate repository", c.what, maxEntries)}
		}
		name := path.Join(folder, entry.Name)
		if !fit(entry.Name) {
			return c.unsafe("the name %q", name)
		}
		switch entry.Mode {
		case filemode.Dir:
			if err = c.written(name, c.root.Mkdir(name, 0o700)); err == nil {
				err = c.tree(ctx, entry.Hash, name, depth+1)
			}
		case filemode.Submodule:
			c.submodules++
			err = c.written(name, c.root.Mkdir(name, 0o700))
		case filemode.Regular, filemode.Deprecated, filemode.Executable, filemode.Symlink:
			err = c.file(name, entry)
		default:
			err = c.unsafe("%q, which is not a file, directory or link", name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fit reports whether a file may have this name.
func fit(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.EqualFold(name, ".git") && !strings.ContainsAny(name, "/\\\x00") && len(name) <= 255
}

// file writes a file, or keeps a link for later. It checks the size before it reads the content.
func (c *checkout) file(name string, entry object.TreeEntry) error {
	size, err := c.repository.Storer.EncodedObjectSize(entry.Hash)
	if err != nil {
		return err
	}
	if c.bytes += size; c.bytes > c.maxBytes {
		return tooLarge(c.what, c.maxBytes)
	}
	blob, err := c.repository.BlobObject(entry.Hash)
	if err != nil {
		return err
	}
	content, err := blob.Reader()
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	if entry.Mode == filemode.Symlink {
		target, err := io.ReadAll(content)
		if err != nil {
			return err
		}
		if len(target) == 0 || len(target) > maxLink || strings.ContainsRune(string(target), 0) {
			return c.unsafe("the symbolic link %q without a valid target", name)
		}
		c.links = append(c.links, link{name, string(target)})
		return nil
	}
	mode := fs.FileMode(0o600)
	if entry.Mode == filemode.Executable {
		mode = 0o700
	}
	f, err := c.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return c.written(name, err)
	}
	_, err = io.Copy(f, content)
	return c.written(name, errors.Join(err, f.Close()))
}

// link makes the links at the end, so that no file is written through one. Then it follows each,
// and the root refuses those that lead out, even through other links.
func (c *checkout) link() error {
	for _, l := range c.links {
		if err := c.root.Symlink(l.target, l.name); err != nil {
			return c.written(l.name, err)
		}
	}
	for _, l := range c.links {
		if _, err := c.root.Stat(l.name); path.IsAbs(l.target) || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return c.unsafe("the symbolic link %q to %q, which points outside the repository or forms a loop", l.name, l.target)
		}
	}
	return nil
}

func (c *checkout) unsafe(format string, args ...any) error {
	return &Refusal{Reason: Unsafe, Err: fmt.Errorf("%s contains %s: remove it from the repository", c.what, fmt.Sprintf(format, args...))}
}

func (c *checkout) written(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrExist):
		return c.unsafe("%q twice", name)
	}
	return &Refusal{Reason: Unreadable, Err: fmt.Errorf("check out %q of %s: %w; check whether the disk is full", name, c.what, cause(err))}
}
