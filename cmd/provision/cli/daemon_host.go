package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file sends an operator to the daemon's host for what its API does not offer: keys, BMC passwords, and the files of the state.

// findDaemonElsewhere returns the only daemon that the inventory names, if another host runs it.
func findDaemonElsewhere(c *settings.File) (_ controllers.Daemon, found bool) {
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
		line += " --config " + shellWord(d.Config)
	}
	return "run this on " + d.Host + ": " + line
}

// adviseDaemonHost returns how to repeat this command on the daemon's host, or "".
func (a *app) adviseDaemonHost(c *settings.File, args ...string) string {
	d, found := findDaemonElsewhere(c)
	if !found {
		return ""
	}
	words := a.commandWithout("config", "server", "token-file")
	return formatForHost(d, quotedWords(append(words, args...)))
}

// adviseOnMissingKey follows the error of a command that can read the daemon's checkout. One that edits the clone needs the key here.
func (a *app) adviseOnMissingKey(err error) {
	c := a.loaded.Load()
	if c == nil || !errors.Is(err, secret.ErrUnavailable) || a.rule.rewritesInventory || a.rule.daemons {
		return
	}
	worksThere := a.rule.works("server") || a.rule.readsDaemonCommit
	remedy := a.adviseDaemonHost(c)
	if remedy == "" || !worksThere {
		return
	}
	say(a.errOut, "Without the key, %s\n", remedy)
	say(a.errOut, "That reads the daemon's commit, and no edit in this clone. For the plan of a branch, see %s\n", wording.ManualURL("gitops.md#review-a-change"))
}

// explainNoState replaces the advice to create a state, if a daemon has it.
func (a *app) explainNoState(c *settings.File, err error, args ...string) error {
	remedy := a.adviseDaemonHost(c, args...)
	if remedy == "" || !errors.Is(err, store.ErrNoState) {
		return err
	}
	return fmt.Errorf("the daemon has the state, and this host has none; %s", remedy)
}

// describePowerOnAtDaemon returns a second line for a recommended power-on, or "". Only reading the BMC password would show
// whether this host has it, and that may prompt for a key.
func (s *session) describePowerOnAtDaemon(powerOn advice.Command) string {
	d, found := findDaemonElsewhere(&s.config)
	if !found {
		return ""
	}
	return "\n  without the BMC password, " + formatForHost(d, powerOn.String())
}
