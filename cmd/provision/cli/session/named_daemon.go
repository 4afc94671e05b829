package session

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// This file leads the commands of a clone to the daemon that its inventory names (I26).

// findNamedDaemons returns those that may manage the nodes of some settings.
func findNamedDaemons(c *settings.File) ([]controllers.Daemon, error) {
	all, err := controllers.ReadDaemons(c.Inventory)
	return slices.DeleteFunc(all, func(d controllers.Daemon) bool { return c.Site != "" && d.Site != "" && d.Site != c.Site }), err
}

// routeToNamedDaemon points the settings at the only named daemon, unless the operator has chosen a server or a state.
func routeToNamedDaemon(a *App, c *settings.File) {
	named, _ := findNamedDaemons(c) // checkOwnState reports the error, if it matters
	if len(named) != 1 || cmp.Or(c.Client.Server, a.Flags.State, os.Getenv("PROVISION_STATE")) != "" {
		return
	}
	there := settings.File{State: named[0].State}
	hostname, _ := os.Hostname()
	switch {
	case named[0].Host == hostname && there.State != "" && Exists(there.Checkouts()):
		c.State = there.State
	case !Exists(c.Socket()) && (c.Client.TokenFile != "" || c.Client.CertFile != ""):
		c.Client.Server = named[0].Server
	}
}

// FindOtherDaemons returns the named daemons, unless the local state is that of one of them. The name of the host does not
// prove that, because `serve config` may have run on a laptop. The checkouts of a daemon do.
func (s *Session) FindOtherDaemons() ([]controllers.Daemon, error) {
	named, err := findNamedDaemons(&s.Config)
	if len(named) == 0 {
		return nil, err
	}
	here := s.Contact(nil)
	if s.ConfigFile() == "" { // such as in a subdirectory: a job would lack the daemon's hooks and windows
		return named, nil
	}
	isLocal := slices.ContainsFunc(named, func(d controllers.Daemon) bool {
		if s.Config.SharesState() {
			return d.State == ""
		}
		return controllers.IsSamePlace(d.Contact(), here) && Exists(s.Config.Checkouts())
	})
	if isLocal {
		return nil, nil
	}
	return named, nil
}

// checkOwnState refuses to answer from a state that lacks the holds, suspensions and jobs of the named daemon.
func (s *Session) checkOwnState(n Need) error {
	others, err := s.FindOtherDaemons()
	switch {
	case err != nil && !s.Flags.ignoreController:
		return UsageError("%v", err)
	case len(others) == 0:
		return nil
	case s.Flags.ignoreController:
		warnOnce(s.App, "this command uses the local state %s: the daemon on %s does not see its changes, and its holds are NOT respected", s.Config.State, others[0].Host)
		return nil
	case n.StateOptional || n.Duty == daemon.Plans:
		warnOnce(s.App, "not connected to the daemon on %s, so its holds, suspensions, jobs and records of machines are left out", others[0].Host)
		return nil
	}
	var text strings.Builder
	for _, d := range others {
		fmt.Fprintf(&text, "the daemon on %s has the holds, suspensions and jobs of this inventory, and this command is not connected to it\n%s\n",
			d.Host, s.remedyForNamed(d))
	}
	file := RootForReports(filepath.Join(s.Config.Inventory, controllers.DaemonsFile))
	fmt.Fprintf(&text, "Nothing was changed. If that daemon is new, start it first. If it is gone for good, delete %s. In an emergency, add --ignore-controller.", file)
	return ExitWith(ExitRefused, text.String())
}

// remedyForNamed is RemedyForManaged for an entry of the inventory, which may be older than the daemon's admin API.
func (s *Session) remedyForNamed(d controllers.Daemon) string {
	remedy := s.RemedyForManaged(d.Contact())
	if d.Server != "" {
		return remedy
	}

	// Without backquotes, the reader's own flags are not added.
	save := wording.Command("provision", "serve", "config", "--out", cmp.Or(d.Config, "FILE"))

	return fmt.Sprintf("%s\nIf its admin API is open, %s lacks the URL. Run this in a clone on %s, and commit and push that file: %s",
		remedy, controllers.DaemonsFile, d.Host, save)
}

func warnOnce(a *App, format string, args ...any) {
	if _, told := a.Warned.LoadOrStore(format, true); !told {
		Say(a.ErrOut, "warning: "+format+"\n", args...)
	}
}

// adviseNamingDaemon speaks once in each clone whose inventory names no daemon.
func (s *Session) adviseNamingDaemon(entry string) {
	file := filepath.Join(s.Config.Inventory, controllers.DaemonsFile)
	if entry == "" || Exists(file) {
		return
	}
	if os.Mkdir(filepath.Join(checkout.Top(s.Config.Inventory), ".git", "provision-daemon-advised"), 0o755) != nil {
		return
	}
	Say(s.ErrOut, "warning: the repository does not name its daemon, so a hold in an unconnected clone protects nothing. Run this, and commit the file:\n  %s >> %s\n",
		wording.Command("echo", entry), wording.Command(RootForReports(file)))
}
