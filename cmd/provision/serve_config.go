package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/cmd/provision/internal/checkout"
	"github.com/talos-provision/provision/cmd/provision/internal/reach"
	"github.com/talos-provision/provision/cmd/provision/settings"
)

// serveConfigHeader marks a file that the command may replace.
const serveConfigHeader = "# Written by `provision serve config`, which replaces this file when it runs again.\n"

// autoKeys are the settings that --auto switches on.
var autoKeys = map[string]string{"install": "serve.autoInstall", "configure": "serve.autoConfigure", "upgrade": "serve.autoUpgrade"}

type serveConfigFlags struct {
	git   settings.Git
	auto  []string
	out   string
	force bool
}

func serveConfigCommand(a *app) *cobra.Command {
	var f serveConfigFlags
	c := &cobra.Command{
		Use:   "config",
		Short: "Print the provision.yaml of a daemon that follows this repository",
		Long: `config prints your provision.yaml with absolute paths, and with serve.git for the remote
and the branch that this clone tracks. serve.git.allow gets exactly what the inventory
needs; its limits for BMCs and servers stay. Run it again when the inventory names
another program or file on the host.

It checks the last commit as the daemon will, and reports what is missing, such as a secret
that git ignores or an SSH key. It contacts no server, and strips credentials from URLs.

Exit status: 0 done; 1 printed or written, but the daemon cannot start from it yet;
2 usage, configuration or inventory error; 3 the --out file was not written by this command.`,
		Example: `  provision serve config
  provision serve config --auto install,configure,upgrade --out daemon.yaml
  provision serve config --git-token-file /etc/provision/git-token`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.serveConfig(cmd.Context(), f) },
	}
	p := c.Flags()
	p.StringSliceVar(&f.auto, "auto", nil, "what the daemon does without confirmation: install, configure, upgrade")
	p.StringVar(&f.out, "out", "", "write to this file")
	p.BoolVar(&f.force, "force", false, "replace a file that this command has not written")
	p.StringVar(&f.git.URL, "url", "", "remote to follow (default: that of the clone, or else the clone itself)")
	p.StringVar(&f.git.Branch, "branch", "", "branch to follow (default: the one that the clone tracks)")
	p.StringVar(&f.git.Path, "path", "", "inventory directory in the repository (default: as in the clone)")
	p.StringVar(&f.git.TokenFile, "git-token-file", "", "file with the token for an https remote")
	p.StringVar(&f.git.KeyFile, "ssh-key", "", "private key for an ssh remote, without a passphrase")
	p.StringVar(&f.git.KnownHosts, "known-hosts", "", "file with the host key of an ssh remote")
	return c
}

func (a *app) serveConfig(ctx context.Context, f serveConfigFlags) error {
	if i := slices.IndexFunc(f.auto, func(what string) bool { return autoKeys[what] == "" }); i >= 0 {
		return usageError("--auto has %q: use install, configure or upgrade, comma-separated", f.auto[i])
	}
	if err := f.checkOut(); err != nil {
		return err
	}
	s, err := a.open()
	if err != nil {
		return err
	}
	if s.tree, err = s.loadInventory(s.config); err != nil {
		return err
	}
	d := daemonSetup{session: s, flags: f, folder: checkout.Resolved(s.config.Inventory), workdir: settings.Absolute(filepath.Dir(f.out))}
	if err := d.findBranch(); err != nil {
		return err
	}
	d.git.Allow = d.allowedIn(d.workdir)
	text, err := d.text()
	if err != nil {
		return err
	}
	if err := d.write(text); err != nil {
		return err
	}
	return d.review(ctx)
}

func (f serveConfigFlags) checkOut() error {
	present, err := os.ReadFile(f.out)
	switch {
	case f.out == "", f.force, errors.Is(err, fs.ErrNotExist), bytes.HasPrefix(present, []byte(serveConfigHeader)):
		return nil
	case err != nil:
		return usageError("--out: %v", err)
	}
	return &statusError{exitRefused, f.out + " exists, and nothing was written: --force replaces it"}
}

// daemonSetup is the configuration of a daemon that follows the repository of the inventory.
type daemonSetup struct {
	*session
	flags serveConfigFlags
	// folder is the inventory, and top the working copy around it, or "". The daemon starts in workdir.
	folder, top, workdir string
	upstream             checkout.Upstream
	git                  settings.Git
	// hadLogin means that the clone's URL has credentials, which the daemon needs in another form.
	hadLogin bool
}

func (d *daemonSetup) allowedIn(workdir string) reach.Allowed {
	limits := reach.Allowed(d.config.Serve.Git.Allow).Limits()
	if len(d.git.VerifyKeys) > 0 {
		return limits
	}
	return limits.With(d.needed(workdir))
}

func (d *daemonSetup) needed(workdir string) reach.Allowed {
	return reach.Needed(cmp.Or(d.top, repositoryOf(d.git, d.folder)), d.folder, workdir, d.tree.Nodes)
}

func (d *daemonSetup) text() ([]byte, error) {
	document, err := settings.ReadDocument(d.configFile())
	if err != nil {
		return nil, err
	}
	values := [][2]string{
		{"inventory", d.folder}, {"serve.git.url", d.git.URL}, {"serve.git.branch", d.git.Branch}, {"serve.git.path", d.git.Path},
		{"serve.git.tokenFile", settings.Absolute(d.git.TokenFile)}, {"serve.git.keyFile", settings.Absolute(d.git.KeyFile)},
		{"serve.git.knownHosts", settings.Absolute(d.git.KnownHosts)},
	}
	// sudo and systemd drop the environment.
	if cmp.Or(d.app.flags.state, os.Getenv("PROVISION_STATE")) != "" {
		values = append(values, [2]string{"state", settings.Absolute(d.config.State)})
	}
	if dir := d.ipxeDir(); dir != "" {
		values = append(values, [2]string{"ipxeDir", dir})
	}
	for _, v := range values {
		if v[1] != "" {
			document.Set(v[0], &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: v[1]})
		}
	}
	if document.Set("serve.git.allow", nil); len(d.git.Allow) > 0 {
		document.Set("serve.git.allow", reach.Allowed(d.git.Allow).YAML())
	}
	for _, what := range d.flags.auto {
		document.Set(autoKeys[what], &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
	}
	text, err := document.Bytes()
	text = bytes.Replace(text, []byte(schemaLine(configSchemaFile)), nil, 1) // its path is relative to the original
	return append([]byte(serveConfigHeader), bytes.TrimPrefix(text, []byte(serveConfigHeader))...), err
}

// ipxeDir returns the folder of the iPXE binaries that commands use here, unless the daemon finds binaries by itself.
func (d *daemonSetup) ipxeDir() string {
	byDefault, fetched := settings.IPXEDirOf(d.configFile())
	if _, own := settings.IPXEDirOf(d.flags.out); d.config.IPXEDir == byDefault && (!fetched || own && d.flags.out != "") {
		return ""
	}
	return settings.Absolute(d.config.IPXEDir)
}

func (d *daemonSetup) write(text []byte) error {
	if d.flags.out == "" {
		_, err := d.out.Write(text)
		return err
	}
	mode := fs.FileMode(0o644)
	if info, err := os.Stat(d.configFile()); err == nil { // it may have the URL of a chat
		mode = info.Mode().Perm()
	}
	if err := renameio.WriteFile(d.flags.out, text, mode, renameio.WithTempDir(d.workdir)); err != nil {
		return fmt.Errorf("write %s: %w", d.flags.out, err)
	}
	return tell(d.out, "wrote %s\n", d.flags.out)
}
