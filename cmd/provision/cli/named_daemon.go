package cli

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"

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
func (a *app) routeToNamedDaemon(c *settings.File) {
	named, _ := findNamedDaemons(c) // checkOwnState reports the error, if it matters
	if len(named) != 1 || cmp.Or(c.Client.Server, a.flags.state, os.Getenv("PROVISION_STATE")) != "" {
		return
	}
	there := settings.File{State: named[0].State}
	hostname, _ := os.Hostname()
	switch {
	case named[0].Host == hostname && there.State != "" && exists(there.Checkouts()):
		c.State = there.State
	case !exists(c.Socket()) && (c.Client.TokenFile != "" || c.Client.CertFile != ""):
		c.Client.Server = named[0].Server
	}
}

// findOtherDaemons returns the named daemons, unless the local state is that of one of them. The name of the host does not
// prove that, because `serve config` may have run on a laptop. The checkouts of a daemon do.
func (s *session) findOtherDaemons() ([]controllers.Daemon, error) {
	named, err := findNamedDaemons(&s.config)
	if len(named) == 0 {
		return nil, err
	}
	here := s.contact(nil)
	if s.configFile() == "" { // such as in a subdirectory: a job would lack the daemon's hooks and windows
		return named, nil
	}
	isLocal := slices.ContainsFunc(named, func(d controllers.Daemon) bool {
		if s.config.SharesState() {
			return d.State == ""
		}
		return controllers.IsSamePlace(d.Contact(), here) && exists(s.config.Checkouts())
	})
	if isLocal {
		return nil, nil
	}
	return named, nil
}

// checkOwnState refuses to answer from a state that lacks the holds, suspensions and jobs of the named daemon.
func (s *session) checkOwnState(n need) error {
	others, err := s.findOtherDaemons()
	switch {
	case err != nil && !s.flags.ignoreController:
		return usageError("%v", err)
	case len(others) == 0:
		return nil
	case s.flags.ignoreController:
		s.warnOnce("this command uses the local state %s: the daemon on %s does not see its changes, and its holds are NOT respected", s.config.State, others[0].Host)
		return nil
	case n.stateOptional || n.duty == daemon.Plans:
		s.warnOnce("not connected to the daemon on %s, so its holds, suspensions, jobs and records of machines are left out", others[0].Host)
		return nil
	}
	var text strings.Builder
	for _, d := range others {
		fmt.Fprintf(&text, "the daemon on %s has the holds, suspensions and jobs of this inventory, and this command is not connected to it\n%s\n",
			d.Host, s.remedyForNamed(d))
	}
	file := rootForReports(filepath.Join(s.config.Inventory, controllers.DaemonsFile))
	fmt.Fprintf(&text, "Nothing was changed. If that daemon is new, start it first. If it is gone for good, delete %s. In an emergency, add --ignore-controller.", file)
	return &statusError{exitRefused, text.String()}
}

// remedyForNamed is remedyForManaged for an entry of the inventory, which may be older than the daemon's admin API.
func (s *session) remedyForNamed(d controllers.Daemon) string {
	remedy := s.remedyForManaged(d.Contact())
	if d.Server != "" {
		return remedy
	}

	// Without backquotes, the reader's own flags are not added.
	save := wording.Command("provision", "serve", "config", "--out", cmp.Or(d.Config, "FILE"))

	return fmt.Sprintf("%s\nIf its admin API is open, %s lacks the URL. Run this in a clone on %s, and commit and push that file: %s",
		remedy, controllers.DaemonsFile, d.Host, save)
}

func (a *app) warnOnce(format string, args ...any) {
	if _, told := a.warned.LoadOrStore(format, true); !told {
		say(a.errOut, "warning: "+format+"\n", args...)
	}
}

// nameDaemon records the daemon of the written settings in the inventory, in place of an earlier one of its site.
func (d *daemonSetup) nameDaemon() error {
	if d.flags.out == "" || d.top == "" {
		return nil
	}
	written, err := settings.Load(d.flags.out, settings.Overrides{})
	if err != nil {
		return err
	}
	var admin net.Addr
	if listen, _ := written.Admin.Address(); listen != "" {
		if address, err := net.ResolveTCPAddr("tcp", listen); err == nil {
			admin = address
		}
	}
	entry := controllers.NewDaemon(written.Site, describeContact(&written, d.flags.out, admin))
	all, err := controllers.ReadDaemons(d.folder)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(old controllers.Daemon) bool { return old.Site == entry.Site })
	if i < 0 {
		i, all = len(all), append(all, controllers.Daemon{})
	}
	if all[i].Host == entry.Host { // the URL may have been corrected by hand, as for a load balancer
		entry.Server = cmp.Or(all[i].Server, entry.Server)
	}
	if all[i] == entry {
		return nil
	}
	all[i] = entry
	file := filepath.Join(d.folder, controllers.DaemonsFile)
	if err := renameio.WriteFile(file, controllers.FormatDaemons(all), 0o644, renameio.WithTempDir(d.folder)); err != nil {
		return fmt.Errorf("write %s: %w", file, err)
	}
	return tell(d.out, "wrote %s: commit and push it, so that commands in every clone use the daemon on %s\n", rootForReports(file), entry.Host)
}

// adviseNamingDaemon speaks once in each clone whose inventory names no daemon.
func (s *session) adviseNamingDaemon(entry string) {
	file := filepath.Join(s.config.Inventory, controllers.DaemonsFile)
	if entry == "" || exists(file) {
		return
	}
	if os.Mkdir(filepath.Join(checkout.Top(s.config.Inventory), ".git", "provision-daemon-advised"), 0o755) != nil {
		return
	}
	say(s.errOut, "warning: the repository does not name its daemon, so a hold in an unconnected clone protects nothing. Run this, and commit the file:\n  %s >> %s\n",
		wording.Command("echo", entry), shellWord(rootForReports(file)))
}
