package servicecmd

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// findBranch takes remote, branch and path from the flags, or else from provision.yaml, or else from the clone.
func (d *daemonSetup) findBranch() error {
	g, given := d.Config.Serve.Git, d.flags.git
	d.top, d.upstream = checkout.Top(d.folder), checkout.UpstreamOf(d.folder)
	if g.URL != "" {
		g.Branch = cmp.Or(g.Branch, source.DefaultBranch)
	} else if g.Branch = d.upstream.Branch; d.top != "" {
		g.URL = cmp.Or(d.upstream.URL, d.top)
		g.Path, _ = filepath.Rel(d.top, d.folder) // both are absolute
	}
	g.Branch, g.Path = cmp.Or(given.Branch, g.Branch), cmp.Or(given.Path, g.Path)
	g.TokenFile, g.KeyFile, g.KnownHosts = cmp.Or(given.TokenFile, g.TokenFile), cmp.Or(given.KeyFile, g.KeyFile), cmp.Or(given.KnownHosts, g.KnownHosts)
	switch {
	case d.top == "" && g.URL == "" && (given.URL == "" || g.Path == "" || g.Branch == ""):
		return session.UsageError("%s is not in a git repository: run `git init`, commit the directory and push it, or pass --url, --branch and --path", d.Config.Inventory)
	case g.Branch == "":
		return session.UsageError("no branch is checked out in %s: pass --branch", d.top)
	case given.URL != "":
		g.URL, d.hadLogin = session.DaemonURL(given.URL, ".")
	default:
		g.URL, d.hadLogin = session.DaemonURL(g.URL, d.top)
	}
	d.git = g
	if isSSH(g.URL) { // review names the flags for them
		g.KeyFile, g.KnownHosts = cmp.Or(g.KeyFile, "missing"), cmp.Or(g.KnownHosts, "missing")
	}
	g.VerifyKeys = nil // they may be on the daemon's host only
	if _, err := NewGitSource(g, d.Config.Checkouts(), source.Options{}); err != nil {
		return session.UsageError("%v; --url names another remote", err)
	}
	return nil
}

func isSSH(remote string) bool {
	return strings.HasPrefix(remote, "ssh://") || !strings.Contains(remote, "://")
}
