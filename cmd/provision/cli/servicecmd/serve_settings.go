package servicecmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/cmd/provision/settings/generated"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// daemonSettings compares the settings file of a daemon with the repository's, and with what the daemon has read.
type daemonSettings struct {
	s    *session.Session
	file string // absolute, or "" without one

	mu      sync.Mutex
	applied generated.Digests
	last    *api.SettingsDrift
}

func newDaemonSettings(s *session.Session) *daemonSettings {
	d := &daemonSettings{s: s, file: settings.Absolute(s.ConfigFile())}
	d.noteApplied()
	return d
}

// noteApplied notes that the daemon uses the file as it is now.
func (d *daemonSettings) noteApplied() {
	f, _, _ := generated.Read(d.file) // it has just been loaded
	d.mu.Lock()
	defer d.mu.Unlock()
	d.applied, _ = generated.DigestsOf(f.Text)
}

// unappliedKeys returns the keys in which a file differs from what a daemon has read. It reads the allowlist for each commit.
func unappliedKeys(file string, applied generated.Digests) []string {
	f, _, errRead := generated.Read(file)
	now, err := generated.DigestsOf(f.Text)
	if err != nil || errRead != nil {
		return nil
	}
	return slices.DeleteFunc(applied.Differing(now), func(key string) bool { return key == generated.AllowKey || strings.HasPrefix(key, "client.") })
}

// readGenerated returns false unless `serve config` has written the file. It finds the clone of a file without an origin.
func (d *daemonSettings) readGenerated() (generated.File, bool) {
	f, isGenerated, err := generated.Read(d.file)
	if err != nil || !isGenerated || d.s.Config.Serve.Git.URL == "" {
		return f, false
	}
	top := checkout.Top(d.s.Config.Inventory)
	for dir := checkout.Resolved(d.s.Config.Inventory); f.Origin.Keys == nil && top != "" && strings.HasPrefix(dir, top); dir = filepath.Dir(dir) {
		if name, _ := checkout.Committed(filepath.Join(dir, settings.DefaultFile)); name != "" {
			f.Origin.Dir, f.Origin.Source, f.Origin.Pulls = dir, name, checkout.UpstreamOf(dir).URL != ""
			break
		}
	}
	return f, true
}

// regenerateCommand returns the command that brings the file up to date. Without the clone, it must be run in another one.
func (d *daemonSettings) regenerateCommand(o generated.Origin) (command, where string) {
	if _, err := os.Stat(o.Dir); errors.Is(err, fs.ErrNotExist) {
		return wording.Command("provision", "serve", "config", "--out", d.file), " in an up-to-date clone"
	}
	command = wording.Command("cd", o.Dir) + " && "
	if o.Pulls {
		command += "git pull --ff-only && "
	}
	return command + wording.Command(slices.Concat([]string{"provision", "serve", "config"}, o.Flags, []string{"--out", d.file})...), ""
}

// reloadCommand has sudo unless the daemon runs as the owner of its settings.
func (d *daemonSettings) reloadCommand() string {
	words := append([]string{"provision", "reload"}, placeFlags(d.s)...)
	if info, err := os.Stat(d.file); err == nil {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && int(stat.Uid) == os.Geteuid() {
			return wording.Command(words...)
		}
	}
	return "sudo " + wording.Command(words...)
}

// allowRemedy says how an operator allows what a commit needs.
func (d *daemonSettings) allowRemedy() allowlist.Remedy {
	r := allowlist.Remedy{File: d.file, Reload: d.reloadCommand()}
	if f, isGenerated := d.readGenerated(); isGenerated {
		command, where := d.regenerateCommand(f.Origin)
		r.Allow = "run `" + command + " && " + r.Reload + "`" + where
	}
	return r
}

// drift returns nil if the daemon runs with the settings that its repository asks for. It logs each new difference.
func (d *daemonSettings) drift(status source.Status) *api.SettingsDrift {
	d.mu.Lock()
	defer d.mu.Unlock()
	found := d.findDrift(status)
	if found != nil && d.last != nil {
		found.Since = d.last.Since
	}
	if found != nil && (d.last == nil || found.Text() != d.last.Text()) {
		d.s.Log.Warn(found.Text(), "remedy", found.Remedy)
	}
	d.last = found
	return found
}

func (d *daemonSettings) findDrift(status source.Status) *api.SettingsDrift {
	f, isGenerated := d.readGenerated()
	if !isGenerated {
		return nil
	}
	drift := &api.SettingsDrift{File: d.file, Since: time.Now().UTC()}
	var steps []string
	where := ""
	if drift.Keys = d.outdatedKeys(f, status); len(drift.Keys) > 0 {
		drift.Source = f.Origin.Source
		drift.Command, where = d.regenerateCommand(f.Origin)
		steps = append(steps, drift.Command)
	} else if drift.Keys = unappliedKeys(d.file, d.applied); len(drift.Keys) == 0 {
		return nil
	}
	isService := os.Getenv("NOTIFY_SOCKET") != "" && d.file == settings.PackageFile
	if isService {
		steps = append(steps, "sudo systemctl restart provision")
	}
	switch drift.Command = strings.Join(steps, " && "); {
	case isService:
		drift.Remedy = "run `" + drift.Command + "`" + where
	case drift.Command != "":
		drift.Remedy = "run `" + drift.Command + "`" + where + ", then restart the daemon"
	default:
		drift.Remedy = "restart the daemon"
	}
	return drift
}

// outdatedKeys compares with the commit in use. If a newer one was rejected, the file may have been generated from that one.
func (d *daemonSettings) outdatedKeys(f generated.File, status source.Status) []string {
	if f.Origin.Source == "" || status.Good.Commit == nil || status.Refusal != nil && status.Refusal.Reason != source.Unreachable {
		return nil
	}
	committed, err := os.OpenInRoot(session.PolicyOf(d.s.Config.Serve.Git).FindRepository(status.Good.Folder), f.Origin.Source)
	if err != nil { // a missing file is no order to remove its settings (I20)
		return nil
	}
	defer func() { _ = committed.Close() }()
	text, err := input.Settings.ReadFrom(f.Origin.Source, committed)
	if err != nil {
		return nil
	}
	keys, _ := f.Outdated(text) // `serve config` could not use a broken file either, and every command in a clone reports it
	return keys
}

// NameSettingsFile puts the file that was read into a text of a package that only knows the usual name.
func NameSettingsFile(a *session.App, text string) string {
	if a.ConfigFile() == "" {
		return text
	}
	return strings.ReplaceAll(text, " "+settings.DefaultFile, " "+a.ConfigFile())
}
