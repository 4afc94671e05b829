package servicecmd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// serviceKey is where sops looks for the age key of the user of provision.service.
const serviceKey = "/var/lib/provision/.config/sops/age/keys.txt"

// review says what keeps the daemon from starting. What another host may have is only a warning.
func (d *daemonSetup) review(ctx context.Context) error {
	errs, warnings := d.remoteProblems()
	refusal, err := d.trial(ctx)
	if err != nil {
		return err
	}
	if refusal != nil {
		d.PrintFindings(refusal.Findings)
		isCertain := func(f inventory.Finding) bool {
			return f.Severity == inventory.Error && f.Rule != inventory.RuleConfigSecret
		}
		switch {
		case refusal.Reason != source.Invalid:
			errs = append(errs, fmt.Sprintf("the daemon would reject the branch: %v; it sees only what is committed", refusal))
		case slices.ContainsFunc(refusal.Findings, isCertain):
			errs = append(errs, "the daemon would reject the last commit of "+d.git.Branch+" because of the errors above; it sees only what is committed")
		default:
			warnings = append(warnings, "the daemon needs the secrets above")
		}
	}
	for _, text := range slices.Concat(warnings, d.hostProblems()) {
		session.Say(d.ErrOut, "warning: %s\n", text)
	}
	if key, err := sops.KeyFile(); err == nil && d.needed(d.workdir).UsesSops() {
		session.Say(d.ErrOut, "The daemon needs sops and an age key. Under sudo it finds %s. Give the service a key of its own in %s, so that it keeps working when you leave: see %s\n",
			key, serviceKey, wording.ManualURL("operations.md"))
	}
	if len(errs) > 0 {
		return session.ExitWith(session.ExitFailed, strings.Join(errs, "\n"))
	}
	if err := d.nameDaemon(); err != nil {
		return err
	}
	d.tellNext()
	return nil
}

func (d *daemonSetup) remoteProblems() (errs, warnings []string) {
	const token = "write a token with read access to a file, and pass --git-token-file FILE"
	g := d.git
	lacksToken := strings.HasPrefix(g.URL, "https://") && g.TokenFile == "" && g.TokenEnv == ""
	switch {
	case isSSH(g.URL) && (g.KeyFile == "" || g.KnownHosts == ""):
		errs = append(errs, "the daemon uses neither your SSH agent nor ~/.ssh: create a key with `ssh-keygen -t ed25519 -N '' -f FILE`, "+
			"add FILE.pub to the repository as a deploy key, and pass --ssh-key FILE and --known-hosts FILE with the host key")
	case lacksToken && d.hadLogin:
		errs = append(errs, "the credentials in the URL of "+g.URL+" were omitted: "+token)
	case lacksToken:
		warnings = append(warnings, "the daemon uses no credential helper; if "+g.URL+" is private, "+token)
	}
	if tracked, _ := session.DaemonURL(d.upstream.URL, d.top); d.upstream.Unpushed && tracked == g.URL && d.upstream.Branch == g.Branch {
		warnings = append(warnings, "this clone differs from the branch "+g.Branch+" of its remote: push or pull, because the daemon sees only the remote")
	}
	return errs, warnings
}

// trial gives the last commit to a source like the daemon's. For a remote on a server, it takes that of the clone.
func (d *daemonSetup) trial(ctx context.Context) (*source.Refusal, error) {
	c := d.Config
	c.Serve.AutoConfigure = c.Serve.AutoConfigure || slices.Contains(d.flags.auto, "configure")
	c.Serve.Git = settings.Git{URL: d.git.URL, Branch: d.git.Branch, Path: d.git.Path, VerifyKeys: d.git.VerifyKeys}
	onServer := !strings.HasPrefix(d.git.URL, "file:")
	if onServer && (d.upstream.Local == "" || d.git.Branch != d.upstream.Branch) || slices.ContainsFunc(d.git.VerifyKeys, func(file string) bool { return !session.Exists(file) }) {
		session.Say(d.ErrOut, "warning: the branch %s was not checked, because it is not checked out here, or a verifyKeys file is missing\n", d.git.Branch)
		return nil, nil //nolint:nilnil // nothing is refused
	}
	if onServer {
		c.Serve.Git.URL, c.Serve.Git.Branch = (&url.URL{Scheme: "file", Path: d.top}).String(), d.upstream.Local
	}
	dir, err := os.MkdirTemp("", "provision-checkout-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	judged := d.git
	judged.Allow = d.allowedIn(settings.Absolute("."))
	check, _ := inventoryCheck(&c, func() (settings.Git, allowlist.Remedy) { return judged, allowlist.Remedy{File: d.flags.out} }, d.Log)
	src, err := NewGitSource(c.Serve.Git, dir, source.Options{Log: d.Log, Check: func(folder string, nodes []inventory.Node) inventory.Findings {
		findings := check(folder, nodes)
		for i := range findings { // the checkout is gone when a person reads them
			findings[i].Message = strings.ReplaceAll(findings[i].Message, session.PolicyOf(judged).FindRepository(folder)+"/", "")
		}
		return findings
	}})
	if err != nil {
		return nil, err
	}
	_, err = src.Load(ctx)
	refusal, _ := errors.AsType[*source.Refusal](err)
	return refusal, ctx.Err()
}

// findRelativeFiles returns the files of this host that the inventory names relative to the daemon's working directory.
func (d *daemonSetup) findRelativeFiles() []string {
	here := d.needed(settings.Absolute(".")).HostFiles()
	return slices.DeleteFunc(d.needed("/elsewhere").HostFiles(), func(file string) bool { return slices.Contains(here, file) })
}

// hostProblems returns what this host lacks for the daemon.
func (d *daemonSetup) hostProblems() (problems []string) {
	needed := d.needed(d.workdir)
	files := append(needed.HostFiles(), d.git.TokenFile, d.git.KeyFile, d.git.KnownHosts)
	for _, file := range files {
		if file != "" && !session.Exists(file) {
			problems = append(problems, "the daemon needs the file "+file+": copy it there")
		}
	}
	if relative := d.findRelativeFiles(); len(relative) > 0 {
		problems = append(problems, fmt.Sprintf("the inventory names %s by a relative path: start the daemon in %s", filepath.Base(relative[0]), d.workdir))
	}
	for _, name := range needed["bmc.passwordEnv"] {
		problems = append(problems, fmt.Sprintf("the daemon needs the variable %s: pass it with `sudo --preserve-env=%[1]s`, or write it to /etc/provision/secrets.env for the service", name))
	}
	c := d.Config
	if d.ipxeDir() == "" && d.flags.out != "" {
		c.IPXEDir, _ = settings.IPXEDirOf(d.flags.out)
	}
	if err := c.Works(); err != nil {
		problems = append(problems, fmt.Sprintf("on this host, the daemon would not start: %v; then run this command again", err))
	}
	if settings.Absolute(d.flags.out) == settings.PackageFile {
		local, _ := strings.CutPrefix(d.git.URL, "file://")
		for _, path := range append(files, local, c.IPXEDir, c.State) {
			if whole := checkout.Resolved(path); path != "" && session.NotLocal.FindString(path) == "" && (strings.HasPrefix(whole, "/home/") || strings.HasPrefix(whole, "/root/")) {
				problems = append(problems, "provision.service cannot read "+whole+" in a home directory: move it, for example to /etc/provision")
			}
		}
	}
	return problems
}
