package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/inventory"
)

// Proposal is the inventory of a commit that nobody has accepted, such as that of a merge request. It is untrusted: its
// signature, its programs and the files that it names were not checked. It is no Generation, so it cannot be put to use.
type Proposal struct {
	Hash string
	Tree *inventory.Tree
	// Root has all files of the commit, and Folder its inventory.
	Root, Folder string
	// Behind means that the commit does not descend from the one in use, so a merge would give another inventory.
	Behind bool
}

// ErrNoProposal means that the remote has no such commit to offer, or that its inventory is invalid.
var ErrNoProposal = errors.New("the commit cannot be planned")

var fullHash = regexp.MustCompile(`^[0-9a-f]{40}$`)

// Inspect fetches the head of any branch of the source's own remote, and calls inspect with it. The files are removed
// afterwards, and the generation in use is not affected. Calls wait for each other.
func (s *Source) Inspect(ctx context.Context, hash string, inspect func(Proposal) error) error {
	g, isGit := s.origin.(*git)
	switch {
	case !isGit:
		return fmt.Errorf("%w: the inventory is not from a git remote", ErrNoProposal)
	case !fullHash.MatchString(hash):
		return fmt.Errorf("%w: specify its full hash, as `git rev-parse HEAD` prints it", ErrNoProposal)
	}
	select {
	case s.inspecting <- struct{}{}:
		defer func() { <-s.inspecting }()
	case <-ctx.Done():
		return ctx.Err()
	}
	folder := filepath.Join(g.options.Folder, "proposal")
	defer func() { _ = os.RemoveAll(folder) }()
	timed, cancel := context.WithTimeout(ctx, s.options.Timeout)
	defer cancel()
	p, err := g.propose(timed, hash, s.Status().Good.ID, folder)
	if err != nil {
		return err
	}
	return inspect(p)
}

// propose only reads the options of g, because the source may be fetching its own branch meanwhile.
func (g *git) propose(ctx context.Context, hash, inUse, folder string) (Proposal, error) {
	p := Proposal{Hash: hash, Root: filepath.Join(folder, "tree")}
	p.Folder = filepath.Join(p.Root, filepath.FromSlash(g.options.Path))
	if err := errors.Join(os.RemoveAll(folder), os.MkdirAll(p.Root, 0o700)); err != nil { // a former process may have left it
		return p, g.notKept(err)
	}
	store := filepath.Join(folder, "store")
	branch, err := g.newRemote("", store).branchAt(ctx, hash)
	if err != nil {
		return p, g.unreachable(ctx, err)
	}
	if branch == "" {
		return p, fmt.Errorf("%w: %s is not the head of a branch of %s: push it, or plan the branch's newest commit", ErrNoProposal, short(hash), g.where)
	}
	if inUse == hash {
		inUse = ""
	}
	repository, err := g.newRemote(branch, store).fetch(ctx, hash, inUse)
	if err != nil {
		return p, g.unreachable(ctx, err)
	}
	if _, err := readCommit(repository, hash); err != nil { // it limits the size
		return p, g.unsound(ctx, err)
	}
	if inUse != "" {
		following, err := follows(ctx, repository, hash, inUse)
		if err != nil {
			return p, g.unsound(ctx, err)
		}
		p.Behind = !following
	}
	if err := g.checkOut(ctx, repository, hash, p.Root); err != nil {
		return p, err
	}
	tree, findings, err := inventory.LoadWith(p.Folder, schematicsOfCommit(p.Root, p.Folder))
	switch p.Tree = tree; {
	case err != nil:
		return p, fmt.Errorf("%w: %s has no directory %q", ErrNoProposal, short(hash), g.options.Path)
	case findings.HasErrors():
		return p, fmt.Errorf("%w: the inventory of %s has %s, which `provision inventory validate` shows",
			ErrNoProposal, short(hash), english.Plural(findings.Count(inventory.Error), "error", ""))
	}
	return p, nil
}
