package source

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/system"
)

// shelf is the folder with the checked-out generations:
//
//	generations/HASH/tree       the files of a commit
//	generations/HASH/meta.json  written last; without it, the checkout is incomplete
//	current                     a link to the generation in use
//	store                       the repository of a commit that is being fetched
type shelf struct {
	folder         string
	remote, branch string
	keep           int
	maxBytes       int64
}

// meta describes a checkout. After a crash, the digest shows whether all of it reached the disk.
type meta struct {
	Remote string `json:"remote"`
	Branch string `json:"branch"`
	Commit []byte `json:"commit"` // the raw object with its signature
	Digest string `json:"digest"`
}

const (
	metaFile    = "meta.json"
	currentLink = "current"
)

func (s shelf) fetched() string               { return filepath.Join(s.folder, "store") }
func (s shelf) generations() string           { return filepath.Join(s.folder, "generations") }
func (s shelf) generation(hash string) string { return filepath.Join(s.generations(), hash) }
func (s shelf) tree(hash string) string       { return filepath.Join(s.generation(hash), "tree") }

// open makes the folders and removes incomplete checkouts. It returns the last commit in use of
// this remote and branch, or "".
func (s shelf) open() (string, error) {
	if err := os.MkdirAll(s.generations(), 0o700); err != nil {
		return "", err
	}
	entries, err := os.ReadDir(s.generations())
	if err != nil {
		return "", err
	}
	for _, entry := range entries {
		if _, ok := s.read(entry.Name()); !ok {
			s.drop(entry.Name())
		}
	}
	target, _ := os.Readlink(filepath.Join(s.folder, currentLink))
	hash := filepath.Base(target)
	if _, ok := s.read(hash); !ok {
		return "", nil // there was none, or it was damaged, or of another remote
	}
	return hash, nil
}

// read returns the description of a checkout. It is not ok if it is incomplete, or of another remote
// or branch.
func (s shelf) read(hash string) (m meta, ok bool) {
	content, err := input.Inventory.ReadBytes(filepath.Join(s.generation(hash), metaFile))
	ok = err == nil && json.Unmarshal(content, &m) == nil && m.Remote == s.remote && m.Branch == s.branch
	return m, ok
}

// find returns the raw commit of a checkout whose files are all there, or nil.
func (s shelf) find(ctx context.Context, hash string) []byte {
	if m, ok := s.read(hash); ok {
		if now, err := s.digest(ctx, hash); err == nil && now == m.Digest {
			return m.Commit
		}
	}
	return nil
}

func (s shelf) digest(ctx context.Context, hash string) (string, error) {
	d := digester{maxBytes: s.maxBytes, hidden: true}
	return d.digest(ctx, s.tree(hash), nil)
}

// begin makes an empty folder for the files of a commit.
func (s shelf) begin(hash string) (string, error) {
	s.drop(hash)
	return s.tree(hash), os.MkdirAll(s.tree(hash), 0o700)
}

func (s shelf) drop(hash string) { _ = os.RemoveAll(s.generation(hash)) }

// put marks a checkout as complete.
func (s shelf) put(ctx context.Context, hash string, raw []byte) error {
	sum, err := s.digest(ctx, hash)
	if err != nil {
		return err
	}
	content, err := json.Marshal(meta{Remote: s.remote, Branch: s.branch, Commit: raw, Digest: sum})
	if err != nil {
		return err
	}
	return renameio.WriteFile(filepath.Join(s.generation(hash), metaFile), content, 0o600, renameio.WithTempDir(s.generation(hash)))
}

// use makes a checkout the current one, and removes the oldest others that nothing uses.
func (s shelf) use(hash string) error {
	now := time.Now()
	if err := os.Chtimes(filepath.Join(s.generation(hash), metaFile), now, now); err != nil {
		return err
	}
	// Commands read this checkout without sudo. One that may not says so, which is better than rejecting the commit.
	_ = system.RestoreOwner(s.folder, filepath.Base(s.generations()))
	if err := renameio.Symlink(filepath.Join("generations", hash), filepath.Join(s.folder, currentLink)); err != nil {
		return err
	}
	others, err := os.ReadDir(s.generations())
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(e fs.DirEntry) bool { return e.Name() == hash })
	slices.SortFunc(others, func(a, b fs.DirEntry) int { return s.used(b.Name()).Compare(s.used(a.Name())) })
	for _, old := range others[min(len(others), s.keep-1):] {
		if !s.pinned(old.Name()) {
			s.drop(old.Name())
		}
	}
	return nil
}

// pinned reports whether something still uses a checkout.
func (s shelf) pinned(hash string) bool {
	folder, err := lockFolder(s.tree(hash), syscall.LOCK_EX)
	if err == nil {
		_ = folder.Close()
	}
	return errors.Is(err, syscall.EWOULDBLOCK)
}

// used returns when a checkout was last made the current one.
func (s shelf) used(hash string) time.Time {
	info, err := os.Stat(filepath.Join(s.generation(hash), metaFile))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// FindCheckout returns the commit that a git source with this GitOptions.Folder last used, and the folder with its files.
func FindCheckout(folder string) (hash, tree string, err error) {
	target, err := os.Readlink(filepath.Join(folder, currentLink))
	if err != nil {
		return "", "", err
	}
	hash = filepath.Base(target)
	tree = shelf{folder: folder}.tree(hash)
	_, err = os.Stat(tree)
	return hash, tree, err
}
