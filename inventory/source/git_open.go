package source

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	gogit "github.com/go-git/go-git/v5"

	"github.com/talos-provision/provision/inventory"
)

// open makes the files of a commit available. Before that, it checks everything that does not need
// them.
func (g *git) open(ctx context.Context, hash string) (opened, error) {
	// An existing checkout may be used if it does not go back in the history.
	if hash == g.base || g.options.AllowRewind {
		if raw := g.shelf.find(ctx, hash); raw != nil {
			commit, err := g.verified(hash, raw)
			if err != nil {
				return opened{}, err
			}
			return g.opened(hash, commit, g.shelf.tree(hash), func() error { return g.use(hash) }, nil)
		}
	}
	defer func() { _ = os.RemoveAll(g.shelf.fetched()) }()
	repository, err := g.fetch(ctx, hash)
	if err != nil {
		return opened{}, err
	}
	raw, err := readCommit(repository, hash)
	if err != nil {
		return opened{}, g.unsound(ctx, err)
	}
	commit, err := g.verified(hash, raw)
	if err != nil {
		return opened{}, err
	}
	tree, err := g.shelf.begin(hash)
	if err != nil {
		return opened{}, &Refusal{Reason: Unreadable, Err: fmt.Errorf("check out the inventory of %s: %w; make the directory writable", g.where, err)}
	}
	drop := func() { g.shelf.drop(hash) }
	if err := g.checkOut(ctx, repository, hash, tree); err != nil {
		drop()
		return opened{}, err
	}
	return g.opened(hash, commit, tree, func() error { return g.accept(ctx, hash, raw) }, drop)
}

// opened loads the inventory of a checkout.
func (g *git) opened(hash string, commit *Commit, tree string, keep func() error, drop func()) (opened, error) {
	folder := filepath.Join(tree, filepath.FromSlash(g.options.Path))
	if info, err := os.Stat(folder); err != nil || !info.IsDir() {
		if drop != nil {
			drop()
		}
		return opened{}, &Refusal{Reason: Unreadable, Err: fmt.Errorf("commit %s of %s has no directory %q: fix the path", short(hash), g.where, g.options.Path)}
	}
	return opened{
		folder: folder, checkout: tree, commit: commit, keep: keep, drop: drop,
		load: func() (*inventory.Tree, inventory.Findings, error) {
			return inventory.LoadWith(folder, schematicsOfCommit(tree, folder))
		},
	}, nil
}

// fetch gets a commit, and compares it with the one in use.
func (g *git) fetch(ctx context.Context, hash string) (*gogit.Repository, error) {
	base := g.base
	if g.options.AllowRewind || base == hash {
		base = ""
	}
	repository, err := g.remote.fetch(ctx, hash, base)
	if err != nil {
		return nil, g.unreachable(ctx, err)
	}
	if base == "" {
		return repository, nil
	}
	following, err := follows(ctx, repository, hash, base)
	switch {
	case err != nil:
		return nil, g.unsound(ctx, err)
	case !following:
		return nil, &Refusal{Reason: Rewound, Err: fmt.Errorf(
			"branch %s of %s was rewritten: its commit %s does not descend from %s, which is in use; revert changes with a new commit on top of that, or allow rewinding",
			g.options.Branch, g.where, short(hash), short(base))}
	}
	return repository, nil
}

// unsound is the error for objects that a remote does not have, or that cannot be read.
func (g *git) unsound(ctx context.Context, err error) error {
	return g.unreachable(ctx, fmt.Errorf("%w; check whether the repository is intact (git fsck)", err))
}

// verified describes a commit if its signature is valid.
func (g *git) verified(hash string, raw []byte) (*Commit, error) {
	commit, err := decodeCommit(raw)
	if err != nil || commit.Hash.String() != hash {
		return nil, &Refusal{Reason: Unreadable, Err: fmt.Errorf("commit %s of %s cannot be read: make a new one", short(hash), g.where)}
	}
	told := &Commit{
		Hash: hash, Author: fmt.Sprintf("%s <%s>", commit.Author.Name, commit.Author.Email), Time: commit.Committer.When,
		Subject: strings.ToValidUTF8(strings.SplitN(strings.TrimSpace(commit.Message), "\n", 2)[0], "?"),
	}
	if len(commit.ParentHashes) > 0 {
		told.Parent = commit.ParentHashes[0].String()
	}
	if len(g.options.VerifyKeys) == 0 {
		return told, nil
	}
	signers, err := readSigners(g.options.VerifyKeys)
	if err != nil {
		return nil, &Refusal{Reason: Unsigned, Err: err}
	}
	if told.Key, err = signers.verify(commit); err != nil {
		return nil, &Refusal{Reason: Unsigned, Err: fmt.Errorf("commit %s of %s (%q by %q): %w", short(hash), g.where, told.Subject, told.Author, err)}
	}
	return told, nil
}

// checkOut writes the files of a commit into a new folder.
func (g *git) checkOut(ctx context.Context, repository *gogit.Repository, hash, folder string) error {
	c := checkout{repository: repository, maxBytes: g.options.MaxBytes, what: fmt.Sprintf("commit %s of %s", short(hash), g.where)}
	if err := c.into(ctx, hash, folder); err != nil {
		return g.unsound(ctx, err)
	}
	if c.submodules > 0 {
		g.options.Log.Warn("submodules of the inventory's repository are left empty", "source", g.where.String(), "commit", hash, "submodules", c.submodules)
	}
	return nil
}

// accept completes a checkout and makes it the current one.
func (g *git) accept(ctx context.Context, hash string, raw []byte) error {
	if err := g.shelf.put(ctx, hash, raw); err != nil {
		return g.notKept(err)
	}
	return g.use(hash)
}

// use makes an existing checkout the current one. It writes nothing if it is that already, so that a
// restart succeeds with a full disk.
func (g *git) use(hash string) error {
	if hash == g.base {
		return nil
	}
	if err := g.shelf.use(hash); err != nil {
		return g.notKept(err)
	}
	g.options.Log.Debug("inventory updated", "source", g.where.String(), "from", g.base, "to", hash)
	g.base = hash
	return nil
}

func (g *git) notKept(err error) error {
	return &Refusal{Reason: Unreadable, Err: fmt.Errorf("store the inventory of %s in %s: %w; check whether its disk is full", g.where, g.options.Folder, cause(err))}
}

func short(hash string) string { return hash[:min(len(hash), 12)] }
