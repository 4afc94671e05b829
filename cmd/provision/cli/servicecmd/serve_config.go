package servicecmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/cmd/provision/settings/generated"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// autoKeys are the settings that --auto switches on.
var autoKeys = map[string]string{"install": "serve.autoInstall", "configure": "serve.autoConfigure", "upgrade": "serve.autoUpgrade"}

type serveConfigFlags struct {
	git   settings.Git
	auto  []string
	out   string
	force bool
}

func serveConfigCommand(a *session.App) *cobra.Command {
	var f serveConfigFlags
	c := &cobra.Command{
		Use:   "config",
		Short: "Print the provision.yaml of a daemon that follows this repository",
		Long: `config prints your provision.yaml with absolute paths, and with serve.git for the remote
and the branch that this clone tracks. serve.git.allow gets exactly what the inventory
needs; its limits for BMCs and servers stay. Run it again when provision.yaml has
changed, or the inventory names another program or file on the host. It then prints a
diff, and keeps the earlier flags and your edits of the --out file. A key that has changed
in provision.yaml replaces an edit. The daemon reports such keys until then.

With --out, it also names the daemon in the inventory's .daemons.yaml. Commit that file,
so that commands in every clone use the daemon.
It checks the last commit as the daemon will, and reports what is missing, such as a secret
that git ignores or an SSH key. It contacts no server, and strips credentials from URLs.

Exit status: 0 done; 1 printed or written, but the daemon cannot start from it yet;
2 usage, configuration or inventory error; 3 the --out file was not written by this command.`,
		Example: `  provision serve config
  provision serve config --auto install,configure,upgrade --out daemon.yaml
  provision serve config --git-token-file /etc/provision/git-token`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return serveConfig(cmd.Context(), a, f) },
	}
	p := c.Flags()
	p.StringSliceVar(&f.auto, "auto", nil, "what the daemon does without confirmation: install, configure, upgrade")
	p.StringVar(&f.out, "out", "", "write to this file")
	p.BoolVar(&f.force, "force", false, "replace the file with its edits, even if this command has not written it")
	p.StringVar(&f.git.URL, "url", "", "remote to follow (default: that of the clone, or else the clone itself)")
	p.StringVar(&f.git.Branch, "branch", "", "branch to follow (default: the one that the clone tracks)")
	p.StringVar(&f.git.Path, "path", "", "inventory directory in the repository (default: as in the clone)")
	p.StringVar(&f.git.TokenFile, "git-token-file", "", "file with the token for an https remote")
	p.StringVar(&f.git.KeyFile, "ssh-key", "", "private key for an ssh remote, without a passphrase")
	p.StringVar(&f.git.KnownHosts, "known-hosts", "", "file with the host key of an ssh remote")
	return c
}

func serveConfig(ctx context.Context, a *session.App, f serveConfigFlags) error {
	if i := slices.IndexFunc(f.auto, func(what string) bool { return autoKeys[what] == "" }); i >= 0 {
		return session.UsageError("--auto has %q: use install, configure or upgrade, comma-separated", f.auto[i])
	}
	var err error
	if f.out, err = session.ResolveOut(f.out); err != nil {
		return err
	}
	earlier, err := f.readEarlier()
	if err != nil {
		return err
	}
	s, err := a.Open()
	if err != nil {
		return err
	}
	if s.Tree, err = s.LoadInventory(s.Config); err != nil {
		return err
	}
	d := daemonSetup{Session: s, flags: f, folder: checkout.Resolved(s.Config.Inventory), workdir: settings.Absolute(filepath.Dir(f.out))}
	d.earlier, d.limits = earlier, allowlist.Allowed(s.Config.Serve.Git.Allow).Limits()
	if err := d.readSource(); err != nil {
		return err
	}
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

// daemonSetup is the configuration of a daemon that follows the repository of the inventory.
type daemonSetup struct {
	*session.Session
	flags serveConfigFlags
	// folder is the inventory, and top the working copy around it, or "". The daemon starts in workdir.
	folder, top, workdir string
	upstream             checkout.Upstream
	git                  settings.Git
	// hadLogin means that the clone's URL has credentials, which the daemon needs in another form.
	hadLogin bool

	// document becomes the daemon's file. limits are the source's entries that restrict where secrets are sent.
	document settings.Document
	origin   generated.Origin
	limits   allowlist.Allowed
	// earlier is nil unless this is a rerun.
	earlier       *generated.File
	earlierConfig settings.File
}

func (d *daemonSetup) allowedIn(workdir string) allowlist.Allowed {
	return d.generatedIn(workdir).With(d.addedByOperator())
}

func (d *daemonSetup) needed(workdir string) allowlist.Allowed {
	return allowlist.Needed(cmp.Or(d.top, session.PolicyOf(d.git).FindRepository(d.folder)), d.folder, workdir, d.Tree.Nodes)
}

func (d *daemonSetup) text() ([]byte, error) {
	document := d.document
	values := [][2]string{
		{"inventory", d.folder}, {"serve.git.url", d.git.URL}, {"serve.git.branch", d.git.Branch}, {"serve.git.path", d.git.Path},
		{"serve.git.tokenFile", settings.Absolute(d.git.TokenFile)}, {"serve.git.keyFile", settings.Absolute(d.git.KeyFile)},
		{"serve.git.knownHosts", settings.Absolute(d.git.KnownHosts)},
	}
	// sudo and systemd drop the environment.
	if cmp.Or(d.Flags.State, os.Getenv("PROVISION_STATE")) != "" {
		values = append(values, [2]string{"state", settings.Absolute(d.Config.State)})
	}
	if dir := d.ipxeDir(); dir != "" && (d.earlier == nil || os.Getenv("PROVISION_IPXE_DIR") != "") {
		values = append(values, [2]string{"ipxeDir", dir})
	}
	for _, v := range values {
		if v[1] != "" {
			document.Set(v[0], &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: v[1]})
		}
	}
	if document.Set("serve.git.allow", nil); len(d.git.Allow) > 0 {
		document.Set("serve.git.allow", allowlist.Allowed(d.git.Allow).YAML())
	}
	for _, what := range d.flags.auto {
		document.Set(autoKeys[what], &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
	}
	text, err := document.Bytes()
	if err != nil {
		return nil, err
	}
	added := generated.DigestEntries(d.addedByOperator()) // they stay the operator's, even while the inventory needs them
	d.origin.Allowed = slices.DeleteFunc(generated.DigestEntries(d.generatedIn(d.workdir)), func(entry string) bool { return slices.Contains(added, entry) })
	text = bytes.Replace(text, []byte(session.SchemaLine(session.ConfigSchemaFile)), nil, 1) // its path is relative to the original
	return generated.Format(d.origin, text)
}

// ipxeDir returns the folder of the iPXE binaries that commands use here, unless the daemon finds binaries by itself.
func (d *daemonSetup) ipxeDir() string {
	byDefault, fetched := settings.IPXEDirOf(d.ConfigFile())
	if _, own := settings.IPXEDirOf(d.flags.out); d.Config.IPXEDir == byDefault && (!fetched || own && d.flags.out != "") {
		return ""
	}
	return settings.Absolute(d.Config.IPXEDir)
}

func (d *daemonSetup) write(text []byte) error {
	if d.flags.out == "" {
		return session.PrintDocument(d.App, text)
	}
	mode := fs.FileMode(0o644)
	if info, err := os.Stat(d.ConfigFile()); err == nil { // it may have the URL of a chat
		mode = info.Mode().Perm()
	}
	if err := renameio.WriteFile(d.flags.out, text, mode, renameio.WithTempDir(d.workdir)); err != nil {
		return fmt.Errorf("write %s: %w", d.flags.out, err)
	}
	if d.earlier != nil {
		return d.tellChanges(text)
	}
	return session.Tell(d.Out, "wrote %s\n", d.flags.out)
}
