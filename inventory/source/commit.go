package source

import (
	"context"
	"errors"
	"fmt"
	"io"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
)

const (
	maxCommits = 1_000_000
	// maxCommit limits a commit object, in bytes. It only has a message and a signature.
	maxCommit = 256 << 10
)

// readCommit returns the raw commit, because a signature is valid for these bytes only.
func readCommit(repository *gogit.Repository, hash string) ([]byte, error) {
	o, err := repository.Storer.EncodedObject(plumbing.CommitObject, plumbing.NewHash(hash))
	if err != nil {
		return nil, err
	}
	if o.Size() > maxCommit {
		return nil, &Refusal{Reason: TooLarge, Err: fmt.Errorf("commit %s is larger than %d bytes: write a shorter message", short(hash), maxCommit)}
	}
	r, err := o.Reader()
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(r)
}

func decodeCommit(raw []byte) (*object.Commit, error) {
	o := &plumbing.MemoryObject{}
	o.SetType(plumbing.CommitObject)
	if _, err := o.Write(raw); err != nil {
		return nil, err
	}
	commit := &object.Commit{}
	return commit, commit.Decode(o)
}

// follows reports whether a commit is the same as base, or follows it. It does not use go-git's
// IsAncestor, which fails if the history from before base was not fetched.
func follows(ctx context.Context, repository *gogit.Repository, hash, base string) (bool, error) {
	seen := map[plumbing.Hash]bool{}
	for queue := []plumbing.Hash{plumbing.NewHash(hash)}; len(queue) > 0; queue = queue[1:] {
		if queue[0].String() == base {
			return true, nil
		}
		if err := ctx.Err(); err != nil {
			return false, err
		}
		commit, err := repository.CommitObject(queue[0])
		if errors.Is(err, plumbing.ErrObjectNotFound) {
			continue
		}
		if err != nil {
			return false, err
		}
		for _, parent := range commit.ParentHashes {
			if !seen[parent] {
				seen[parent] = true
				queue = append(queue, parent)
			}
		}
		if len(seen) > maxCommits {
			return false, &Refusal{Reason: TooLarge, Err: fmt.Errorf("the history has more than %d commits: allow rewinding to skip the history check", maxCommits)}
		}
	}
	return false, nil
}
