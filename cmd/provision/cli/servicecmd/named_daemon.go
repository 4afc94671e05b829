package servicecmd

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
)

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
	entry := controllers.NewDaemon(written.Site, session.DescribeContact(&written, d.flags.out, admin))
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
	return session.Tell(d.Out, "wrote %s: commit and push it, so that commands in every clone use the daemon on %s\n", session.RootForReports(file), entry.Host)
}
