package source

import (
	"context"
	"errors"
	"fmt"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
)

// fileRemote is a remote on this host. Its files are read directly, because go-git's own client for
// them starts a git program.
type fileRemote struct {
	path   string
	branch plumbing.ReferenceName
}

func (r *fileRemote) head(ctx context.Context) (string, error) {
	repository, err := r.fetch(ctx, "", "")
	if err != nil {
		return "", err
	}
	reference, err := repository.Reference(r.branch, true)
	if errors.Is(err, plumbing.ErrReferenceNotFound) {
		return "", fmt.Errorf("the repository %s has no branch %s: create it, or fix the branch", r.path, r.branch.Short())
	}
	if err != nil {
		return "", fmt.Errorf("read branch %s of %s: %w; check whether the repository is intact", r.branch.Short(), r.path, cause(err))
	}
	return reference.Hash().String(), nil
}

func (r *fileRemote) branchAt(ctx context.Context, hash string) (found plumbing.ReferenceName, err error) {
	repository, err := r.fetch(ctx, "", "")
	if err != nil {
		return "", err
	}
	branches, err := repository.Branches()
	if err != nil {
		return "", fmt.Errorf("list the branches of %s: %w", r.path, cause(err))
	}
	err = branches.ForEach(func(branch *plumbing.Reference) error {
		if branch.Hash().String() == hash {
			found = branch.Name()
		}
		return nil
	})
	return found, err
}

// fetch opens the repository, which has everything.
func (r *fileRemote) fetch(context.Context, string, string) (*gogit.Repository, error) {
	repository, err := gogit.PlainOpenWithOptions(r.path, &gogit.PlainOpenOptions{EnableDotGitCommonDir: true})
	if hasLongHashes(err) {
		return nil, errLongHashes
	}
	if err != nil {
		return nil, fmt.Errorf("open the repository %s: %w; check whether it exists and is readable", r.path, cause(err))
	}
	return repository, nil
}
