package servicecmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/cmd/provision/settings/generated"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// readEarlier returns the file of an earlier run whose choices are kept, or nil.
func (f serveConfigFlags) readEarlier() (*generated.File, error) {
	earlier, isGenerated, err := generated.Read(f.out)
	switch {
	case f.out == "", f.force, errors.Is(err, fs.ErrNotExist):
		return nil, nil //nolint:nilnil // there is none
	case err != nil:
		return nil, session.UsageError("--out: %v", err)
	case !isGenerated:
		return nil, session.ExitWith(session.ExitRefused, f.out+" exists, and nothing was written: --force replaces it")
	}
	return &earlier, nil
}

// readSource reads the settings that the daemon's are made from. On a rerun, it continues with the earlier file, which gets
// what the source has changed since.
func (d *daemonSetup) readSource() (err error) {
	if d.document, err = settings.ReadDocument(d.ConfigFile()); err != nil {
		return err
	}
	var text []byte
	if d.ConfigFile() != "" {
		if text, err = input.Settings.ReadBytes(d.ConfigFile()); err != nil {
			return err
		}
	}
	if d.origin, err = d.describeOrigin(text); err != nil || d.earlier == nil {
		return err
	}
	earlier, err := settings.Load(d.flags.out, settings.Overrides{})
	if err != nil {
		return session.UsageError("%v\nfix %s, or discard its edits with --force", err, d.flags.out)
	}
	d.earlierConfig = earlier
	if checkout.Resolved(d.ConfigFile()) == checkout.Resolved(d.flags.out) { // it is its own source, so only the inventory has changed
		d.origin = d.earlier.Origin
		return nil
	}
	if d.document, err = d.earlier.Merge(text, d.document); err != nil {
		return err
	}
	serve := d.Config.Serve
	for what, bySource := range map[string]bool{"install": serve.AutoInstall, "configure": serve.AutoConfigure, "upgrade": serve.AutoUpgrade} {
		if d.flags.auto != nil && !bySource && !slices.Contains(d.flags.auto, what) { // the flag replaces that of the earlier run
			d.document.Set(autoKeys[what], nil)
		}
	}
	merged, err := d.document.Settings()
	if err != nil {
		return session.UsageError("%s and the edits of %s do not fit together: %v", d.ConfigFile(), d.flags.out, err)
	}
	if top := checkout.Top(d.folder); top != "" && earlier.Inventory != d.folder {
		merged.Serve.Git.Path, _ = filepath.Rel(top, d.folder) // both are absolute
	}
	merged.Inventory, merged.State, merged.IPXEDir = d.Config.Inventory, d.Config.State, d.Config.IPXEDir
	d.Config = merged
	return nil
}

// describeOrigin returns what the daemon needs to compare its settings with the repository's, and to print this command.
func (d *daemonSetup) describeOrigin(source []byte) (o generated.Origin, err error) {
	if o.Keys, err = generated.DigestsOf(source); err != nil {
		return o, err
	}
	top, here := checkout.Top(d.folder), checkout.Resolved(".")
	if top == "" {
		return o, nil
	}
	file, inventory := checkout.Resolved(d.ConfigFile()), d.Flags.Inventory != "" || os.Getenv("PROVISION_INVENTORY") != ""
	if o.Dir = here; checkout.Top(here) != top {
		o.Dir, inventory = top, true
	}
	if d.ConfigFile() != "" && file != filepath.Join(o.Dir, settings.DefaultFile) {
		o.Flags = append(o.Flags, "--config", file)
	}
	if inventory {
		o.Flags = append(o.Flags, "--inventory", d.folder)
	}
	if name, committed := checkout.Committed(file); name != "" && checkout.Top(filepath.Dir(file)) == top {
		keys, _ := generated.DigestsOf(committed) // all keys of a broken commit count as uncommitted
		o.Source, o.Uncommitted = name, o.Keys.Differing(keys)
	}
	o.Pulls = checkout.UpstreamOf(d.folder).URL != ""
	return o, nil
}

// generatedIn returns the entries of the allowlist that the source and the inventory ask for.
func (d *daemonSetup) generatedIn(workdir string) allowlist.Allowed {
	if len(d.git.VerifyKeys) > 0 {
		return d.limits
	}
	return d.limits.With(d.needed(workdir))
}

// addedByOperator returns the entries that were added to the earlier file.
func (d *daemonSetup) addedByOperator() allowlist.Allowed {
	if d.earlier == nil {
		return nil
	}
	return d.earlier.AddedEntries(d.earlierConfig.Serve.Git.Allow, d.limits)
}

// tellChanges prints how a rerun has changed the file.
func (d *daemonSetup) tellChanges(text []byte) error {
	hooks := slices.Concat(d.earlierConfig.Webhooks, d.Config.Webhooks)
	secrets := make([]string, 0, len(hooks))
	for _, hook := range hooks {
		secrets = append(secrets, hook.URL)
	}
	diff := d.earlier.Diff(text, secrets)
	if diff == "" {
		return session.Tell(d.Out, "%s is up to date\n", d.flags.out)
	}
	if _, err := d.Out.Write([]byte(diff)); err != nil {
		return err
	}
	return session.Tell(d.Out, "wrote %s\n", d.flags.out)
}

func (d *daemonSetup) formatServeCommand() string {
	const serve = "sudo provision serve --config "
	if d.workdir == settings.Absolute(".") || len(d.findRelativeFiles()) == 0 {
		return serve + wording.Command(d.flags.out)
	}
	return "cd " + wording.Command(d.workdir) + " && " + serve + wording.Command(filepath.Base(d.flags.out))
}

// tellNext says what puts the file to use.
func (d *daemonSetup) tellNext() {
	if d.earlier == nil {
		if d.flags.out != "" && settings.Absolute(d.flags.out) != settings.PackageFile {
			session.Say(d.Out, "Next: %s\n", d.formatServeCommand())
		}
		return
	}
	before, _ := generated.DigestsOf(d.earlier.Text) // it was loaded
	if len(unappliedKeys(d.flags.out, before)) > 0 {
		session.Say(d.Out, "Next: restart the daemon\n")
	}
}
