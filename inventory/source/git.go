package source

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
)

// DefaultBranch and DefaultUsername are used if GitOptions has none.
const (
	DefaultBranch   = "main"
	DefaultUsername = "git"
)

// maxBackoff limits the wait after failures, in polls.
const maxBackoff = 10

// GitOptions describe the remote and the branch. The files with secrets and keys are read each
// time, so you may replace them.
type GitOptions struct {
	Options
	// URL is https://host/path, ssh://user@host/path, user@host:path or file:///path. It must not
	// contain a password.
	URL string
	// Branch is the branch. The default is "main".
	Branch string
	// Path is the folder of the inventory in the repository. The default is its root.
	Path string
	// Folder contains the checkouts. Only one source may use it.
	Folder string

	// TokenFile, or the environment variable TokenEnv, contains the token for https. Username
	// belongs to it. The default is "git".
	TokenFile, TokenEnv, Username string
	// CAFile contains certificates (PEM) that are trusted in addition to the system's.
	CAFile string
	// KeyFile is the private key for ssh, without a passphrase. KnownHosts is the file with the
	// hosts' keys. ssh needs both.
	KeyFile, KnownHosts string

	// VerifyKeys are files with armored OpenPGP public keys, or with lines as in OpenSSH's
	// allowed_signers. If there are any, a commit must have a valid signature by one of the keys.
	VerifyKeys []string
	// AllowRewind accepts a branch that does not contain the commit in use any more.
	AllowRewind bool

	// Poll is how often the remote is asked. The default is 1 m. Jitter is how much this may vary.
	// The default is a tenth. After failures, the wait doubles up to ten polls.
	Poll, Jitter time.Duration
	// Keep is how many generations stay checked out, including the one in use. The default is 2.
	Keep int
}

// NewGit makes the source for an inventory in a branch of a git remote. It does not contact the
// remote yet. The source never runs a program: no git, hooks, filters or shell. Submodules stay
// empty.
func NewGit(o GitOptions) (*Source, error) {
	where, err := parseAddress(o.URL)
	if err != nil {
		return nil, err
	}
	if err := o.complete(where); err != nil {
		return nil, err
	}
	if _, err := readSigners(o.VerifyKeys); err != nil {
		return nil, err
	}
	g := &git{options: o, where: where}
	g.shelf = shelf{folder: o.Folder, remote: where.String(), branch: o.Branch, keep: o.Keep, maxBytes: o.MaxBytes}
	g.remote = g.newRemote(plumbing.NewBranchReferenceName(o.Branch), g.shelf.fetched())
	return newSource(where.String()+" branch "+o.Branch, o.Options, g), nil
}

// newRemote returns a branch of the remote, which is fetched into a folder.
func (g *git) newRemote(branch plumbing.ReferenceName, folder string) remote {
	switch o := g.options; g.where.scheme {
	case schemeFile:
		return &fileRemote{g.where.path, branch}
	case schemeSSH:
		return &server{branch, folder, o.MaxBytes, &sshClient{g.where, o}}
	default:
		return &server{branch, folder, o.MaxBytes, &httpsClient{where: g.where, options: o}}
	}
}

// gitRules are errors in the options, with what to do.
var gitRules = []struct {
	broken func(o GitOptions, scheme string) bool
	text   string
}{
	{func(o GitOptions, _ string) bool { return o.Folder == "" }, "no checkout directory is configured: set one under the state directory"},
	{func(o GitOptions, _ string) bool { return o.Poll < 0 || o.Jitter < 0 || o.Jitter > o.Poll }, "poll must be positive, and jitter not longer than it: fix them"},
	{func(o GitOptions, _ string) bool { return o.Keep < 1 }, "keep must be at least 1: the generation in use is always kept"},
	{func(o GitOptions, _ string) bool { return !filepath.IsLocal(o.Path) }, "the path points outside the repository: specify a directory in it"},
	{func(o GitOptions, _ string) bool { return !branchName(o.Branch) }, "the branch name is invalid: use one like main"},
	{func(o GitOptions, scheme string) bool {
		return scheme == schemeSSH && (o.KeyFile == "" || o.KnownHosts == "")
	}, "ssh needs a key file and a known_hosts file with the host's key: set both (ssh-keyscan prints host keys; compare them before you trust them)"},
	{func(o GitOptions, scheme string) bool {
		return scheme != schemeSSH && (o.KeyFile != "" || o.KnownHosts != "")
	}, "a key file and a known_hosts file are for ssh only: remove them"},
	{func(o GitOptions, scheme string) bool {
		return scheme != schemeHTTPS && (o.TokenFile != "" || o.TokenEnv != "" || o.CAFile != "")
	}, "a token and a CA file are for https only: remove them"},
}

func branchName(name string) bool {
	return !strings.ContainsAny(name, " ~^:?*[\\") && !strings.Contains(name, "..") && !strings.HasPrefix(name, "refs/")
}

func (o *GitOptions) complete(where address) error {
	if err := o.check(); err != nil {
		return err
	}
	o.Options = o.withDefaults()
	orElse(&o.MaxBytes, DefaultMaxBytes)
	orElse(&o.Branch, DefaultBranch)
	orElse(&o.Username, DefaultUsername)
	orElse(&o.Poll, DefaultPoll)
	orElse(&o.Jitter, o.Poll/10)
	orElse(&o.Keep, DefaultKeep)
	orElse(&o.Path, ".")
	for _, rule := range gitRules {
		if rule.broken(*o, where.scheme) {
			return fmt.Errorf("inventory source %s: %s", where, rule.text)
		}
	}
	folder, err := filepath.Abs(o.Folder)
	if err != nil {
		return fmt.Errorf("inventory source %s: %w; specify an absolute path", where, err)
	}
	o.Folder = folder
	return nil
}

// git is a branch of a remote as an origin. It does one thing at a time.
type git struct {
	options GitOptions
	where   address
	remote  remote
	shelf   shelf
	started bool
	base    string // the commit in use; "" if there is none
}

// start finds the generation that was in use before this process.
func (g *git) start() error {
	if g.started {
		return nil
	}
	base, err := g.shelf.open()
	if err != nil {
		return &Refusal{Reason: Unreadable, Err: fmt.Errorf("keep checkouts of %s in %s: %w; make the directory writable", g.where, g.options.Folder, cause(err))}
	}
	g.started, g.base = true, base
	return nil
}

func (g *git) head(ctx context.Context) (*candidate, error) {
	if err := g.start(); err != nil {
		return nil, err
	}
	hash, err := g.remote.head(ctx)
	if err != nil {
		return nil, g.unreachable(ctx, err)
	}
	return g.candidate(hash), nil
}

// unreachable suggests what may be missing to reach a remote.
func (g *git) unreachable(ctx context.Context, err error) error {
	var refusal *Refusal
	switch {
	case errors.As(err, &refusal), errors.Is(err, errUnsettled):
		return err
	case ctx.Err() != nil:
		return &Refusal{Reason: Unreachable, Err: fmt.Errorf("fetch the inventory from %s: timed out: %w; check whether the remote is up", g.where, ctx.Err())}
	}
	return &Refusal{Reason: Unreachable, Err: fmt.Errorf("fetch the inventory from %s: %w", g.where, err)}
}

func (g *git) kept(context.Context) *candidate {
	if g.start() != nil || g.base == "" {
		return nil
	}
	return g.candidate(g.base)
}

func (g *git) candidate(hash string) *candidate {
	return &candidate{id: hash, open: func(ctx context.Context) (opened, error) { return g.open(ctx, hash) }}
}

func (g *git) delay(failures int) time.Duration {
	wait := g.options.Poll
	for range min(failures-1, maxBackoff) {
		wait = min(2*wait, maxBackoff*g.options.Poll)
	}
	return wait + rand.N(2*g.options.Jitter+1) - g.options.Jitter
}

func (g *git) settle() (quiet, longest time.Duration) { return time.Second, time.Second }

func (g *git) lasting() bool { return true }

func (g *git) watch(ctx context.Context, _ func()) error {
	<-ctx.Done()
	return nil
}
