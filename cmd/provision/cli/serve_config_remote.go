package cli

import (
	"cmp"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// findBranch takes remote, branch and path from the flags, or else from provision.yaml, or else from the clone.
func (d *daemonSetup) findBranch() error {
	g, given := d.config.Serve.Git, d.flags.git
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
		return usageError("%s is not in a git repository: run `git init`, commit the directory and push it, or pass --url, --branch and --path", d.config.Inventory)
	case g.Branch == "":
		return usageError("no branch is checked out in %s: pass --branch", d.top)
	case given.URL != "":
		g.URL, d.hadLogin = daemonURL(given.URL, ".")
	default:
		g.URL, d.hadLogin = daemonURL(g.URL, d.top)
	}
	d.git = g
	if isSSH(g.URL) { // review names the flags for them
		g.KeyFile, g.KnownHosts = cmp.Or(g.KeyFile, "missing"), cmp.Or(g.KnownHosts, "missing")
	}
	g.VerifyKeys = nil // they may be on the daemon's host only
	if _, err := NewGitSource(g, d.config.Checkouts(), source.Options{}); err != nil {
		return usageError("%v; --url names another remote", err)
	}
	return nil
}

// notLocal matches what git takes for a URL or for [user@]host:path.
var notLocal = regexp.MustCompile(`^[^/]*:`)

// daemonURL returns a remote of git as the daemon takes it, and whether it had credentials. Relative paths begin in dir.
func daemonURL(remote, dir string) (plain string, hadLogin bool) {
	if !notLocal.MatchString(remote) {
		if !filepath.IsAbs(remote) {
			remote = filepath.Join(dir, remote)
		}
		return (&url.URL{Scheme: "file", Path: checkout.Resolved(remote)}).String(), false
	}
	u, err := url.Parse(remote)
	if err != nil || u.Host == "" {
		return remote, false // the source refuses it if it has a password
	}
	_, hasPassword := u.User.Password()
	hadLogin = hasPassword || u.RawQuery != "" || u.User != nil && u.Scheme != "ssh"
	if u.RawQuery, u.Fragment = "", ""; u.Scheme == "ssh" && u.User != nil {
		u.User = url.User(u.User.Username())
	} else {
		u.User = nil
	}
	return u.String(), hadLogin
}

func isSSH(remote string) bool {
	return strings.HasPrefix(remote, "ssh://") || !strings.Contains(remote, "://")
}
