package session

import (
	"errors"
	"os"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
)

// This file sends an operator to the daemon's host for what its API does not offer: keys, BMC passwords, and the files of the state.

// FindDaemonElsewhere returns the only daemon that the inventory names, if another host runs it.
func FindDaemonElsewhere(c *settings.File) (_ controllers.Daemon, found bool) {
	named, _ := findNamedDaemons(c) // this only serves a hint
	hostname, _ := os.Hostname()
	if len(named) != 1 || named[0].Host == hostname {
		return controllers.Daemon{}, false
	}
	return named[0], true
}

// formatForHost returns the end of a sentence. It has no backquotes, so that the reader's own flags are not added.
func formatForHost(d controllers.Daemon, line string) string {
	if d.Config != "" {
		line += " --config " + wording.Command(d.Config)
	}
	return "run this on " + d.Host + ": " + line
}

// AdviseDaemonHost returns how to repeat this command on the daemon's host, or "".
func (a *App) AdviseDaemonHost(c *settings.File, args ...string) string {
	d, found := FindDaemonElsewhere(c)
	if !found {
		return ""
	}
	words := a.CommandWithout("config", "server", "token-file")
	return formatForHost(d, wording.Command(append(words, args...)...))
}

// adviseOnMissingKey follows the error of a command that can read the daemon's checkout. One that edits the clone needs the key here.
func (a *App) adviseOnMissingKey(err error) {
	c := a.Loaded.Load()
	if c == nil || !errors.Is(err, secret.ErrUnavailable) || a.Rule.rewritesInventory || a.Rule.Daemons {
		return
	}
	worksThere := a.Rule.works("server") || a.Rule.readsDaemonCommit
	remedy := a.AdviseDaemonHost(c)
	if remedy == "" || !worksThere {
		return
	}
	Say(a.ErrOut, "Without the key, %s\n", remedy)
	Say(a.ErrOut, "That reads the daemon's commit, and no edit in this clone. For the plan of a branch, see %s\n", wording.ManualURL("gitops.md#review-a-change"))
}

// describePowerOnAtDaemon returns a second line for a recommended power-on, or "". Only reading the BMC password would show
// whether this host has it, and that may prompt for a key.
func (s *Session) describePowerOnAtDaemon(powerOn advice.Command) string {
	d, found := FindDaemonElsewhere(&s.Config)
	if !found {
		return ""
	}
	return "\n  without the BMC password, " + formatForHost(d, powerOn.String())
}
