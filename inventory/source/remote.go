package source

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp/capability"
	"github.com/go-git/go-git/v5/plumbing/transport"
)

// remote is a branch of a repository. Its errors contain no secret.
type remote interface {
	// head returns the newest commit.
	head(ctx context.Context) (string, error)
	// fetch returns a repository with the newest commit and its files. Unless base is "", it also has
	// the commits since base.
	fetch(ctx context.Context, hash, base string) (*gogit.Repository, error)
	// branchAt returns any branch of the repository whose head is a commit, or "". The refs of forks' requests are no branches.
	branchAt(ctx context.Context, hash string) (plumbing.ReferenceName, error)
}

// session is the part of go-git's transport.UploadPackSession that is needed here.
type session interface {
	AdvertisedReferencesContext(ctx context.Context) (*packp.AdvRefs, error)
	UploadPack(ctx context.Context, request *packp.UploadPackRequest) (*packp.UploadPackResponse, error)
	Close() error
}

// client is a way to reach a server.
type client interface {
	// connect begins a session. Its errors are safe to show.
	connect(ctx context.Context) (session, error)
	// tell makes an error of a session helpful and safe to show.
	tell(err error) error
}

// server is a remote on a git server. It does not use go-git's Remote, because that takes its clients
// from a global map, and they read answers of any size, or wait for ever.
type server struct {
	branch   plumbing.ReferenceName
	folder   string // for the repository of fetch, which the caller removes
	maxBytes int64
	client   client
}

// list begins a session and returns the branches of the server.
func (s *server) list(ctx context.Context) (session, *packp.AdvRefs, error) {
	session, err := s.client.connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	refs, err := session.AdvertisedReferencesContext(ctx)
	if err == nil {
		return session, refs, nil
	}
	_ = session.Close()
	switch {
	case errors.Is(err, transport.ErrEmptyRemoteRepository):
		return nil, nil, errors.New("the repository is empty: push the inventory to it")
	case hasLongHashes(err):
		return nil, nil, errLongHashes
	}
	return nil, nil, s.tell(err)
}

func (s *server) tell(err error) error {
	var refusal *Refusal
	if errors.As(err, &refusal) {
		return refusal
	}
	return s.client.tell(err)
}

func (s *server) head(ctx context.Context) (string, error) {
	session, refs, err := s.list(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = session.Close() }()
	hash, there := refs.References[s.branch.String()]
	if !there {
		return "", fmt.Errorf("there is no branch %s: create it, or fix the branch", s.branch.Short())
	}
	return hash.String(), nil
}

func (s *server) branchAt(ctx context.Context, hash string) (plumbing.ReferenceName, error) {
	session, refs, err := s.list(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = session.Close() }()
	for name, head := range refs.References {
		if branch := plumbing.ReferenceName(name); branch.IsBranch() && head.String() == hash {
			return branch, nil
		}
	}
	return "", nil
}

func (s *server) fetch(ctx context.Context, hash, base string) (*gogit.Repository, error) {
	// A former process may have left the folder. Nobody else may read the files of the inventory.
	if err := errors.Join(os.RemoveAll(s.folder), os.Mkdir(s.folder, 0o700)); err != nil {
		return nil, &Refusal{Reason: Unreadable, Err: fmt.Errorf("fetch the inventory into %s: %w; make the directory writable", s.folder, cause(err))}
	}
	repository, err := gogit.PlainInit(s.folder, true)
	if err != nil {
		return nil, err
	}
	if err := s.download(ctx, repository, hash, ""); err != nil || base == "" {
		return repository, err
	}
	return repository, s.download(ctx, repository, hash, base)
}

// download gets all files of a commit, or what is new since base.
func (s *server) download(ctx context.Context, repository *gogit.Repository, hash, base string) error {
	session, refs, err := s.list(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = session.Close() }()
	if refs.References[s.branch.String()].String() != hash {
		return errUnsettled // the branch has moved since it was read
	}
	request := packp.NewUploadPackRequestFromCapabilities(refs.Capabilities)
	request.Wants = []plumbing.Hash{plumbing.NewHash(hash)}
	switch {
	case base != "":
		request.Haves = []plumbing.Hash{plumbing.NewHash(base)}
	case refs.Capabilities.Supports(capability.Shallow): // other servers send the whole history
		request.Depth = packp.DepthCommits(1)
		if err := request.Capabilities.Set(capability.Shallow); err != nil {
			return err
		}
	}
	response, err := session.UploadPack(ctx, request)
	if err != nil {
		return s.tell(err)
	}
	defer func() { _ = response.Close() }()
	pack := &limited{from: packOf(request.Capabilities, response), limit: s.maxBytes, what: "the data fetched for commit " + short(hash)}
	if err := unpack(pack, repository, s.folder, s.maxBytes); err != nil {
		return s.tell(err)
	}
	return nil
}

var errLongHashes = errors.New("the repository has SHA-256 hashes, which provision cannot read: create it with `git init --object-format=sha1`, which is git's default, and push the inventory there")

// hasLongHashes recognises a repository with SHA-256 by the errors of go-git, which only supports
// SHA-1.
func hasLongHashes(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "object-format=sha256") || strings.Contains(err.Error(), "objectformat"))
}
