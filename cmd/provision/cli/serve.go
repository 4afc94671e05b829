package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/notify/metrics"
	"github.com/talos-provision/provision/provisioner/notify/webhook"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/web"
	"github.com/talos-provision/provision/provisioner/web/dashboard"
)

func serveCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run the daemon: boot services, jobs and admin API",
		Long: `serve runs the daemon of a site. It serves booting machines, and follows the inventory in
a directory or a git branch. It executes the jobs that operators start with
provision install, on this host or with --server URL, and resumes interrupted
runs. With serve.autoInstall, it installs a node when an inventory change marks
it install: true.

SIGHUP reloads provision.yaml and reads the inventory immediately. SIGTERM stops the
service gracefully. The service supports systemd notifications and the watchdog.

Exit status: 0 stopped; 1 the state, the inventory or a port is unavailable;
2 usage or configuration error.`,
		Example: `  provision serve --config provision.yaml
  provision serve --log-level info`,
		Args:        cobra.NoArgs,
		RunE:        func(cmd *cobra.Command, _ []string) error { return a.serve(cmd.Context()) },
		Annotations: map[string]string{worksItself: "true"},
	}
	c.AddCommand(serveConfigCommand(a))
	return c
}

func (a *app) serve(ctx context.Context) (err error) {
	s, err := a.open()
	if err != nil {
		return err
	}
	if err := s.config.Works(); err != nil {
		if named := a.nameSettingsFile(err.Error()); named != err.Error() {
			return errors.New(named)
		}
		return blameMissingSettings(a, err)
	}
	state, err := s.openState(ctx, need{duty: daemon.Boots})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	o, err := s.hostOptions(state)
	if err != nil {
		return err
	}
	inventory := &followed{session: s, settings: s.newDaemonSettings()}
	o.Metrics, o.Password = metrics.New(version), inventory.password
	if o.Cache, err = s.assetCache(nil, o.Metrics); err != nil {
		return err
	}
	options, err := s.daemonOptions(o)
	if err != nil {
		return err
	}
	var admin *web.Server
	options.SettingsDrift = inventory.settings.drift
	options.Checks = func() []api.Check { return append(s.config.Checks(), checkCertificate(admin)...) }
	options.Contact = func() kubernetes.Contact { return s.contact(admin.Addr()) }
	d, err := daemon.New(options)
	if err != nil {
		return err
	}
	if err := inventory.open(ctx, d); err != nil {
		return usageError("%v", err)
	}
	if admin, err = s.adminServer(d, o.Metrics); err != nil {
		return err
	}
	hooks, err := s.webhooks(state, d, o.Metrics)
	if err != nil {
		return err
	}
	if err := admin.Listen(ctx); err != nil {
		return &statusError{exitFailed, err.Error()}
	}
	defer func() { _ = admin.Close() }()
	s.restoreOwners()
	s.tellService(admin.Addr())
	return s.serveAll(ctx, d, inventory, admin, hooks)
}

// tellService prints what the service serves and where. A service that prints nothing looks as if it
// hangs.
func (s *session) tellService(admin net.Addr) {
	c := s.config
	from := "the inventory in " + c.Inventory
	if c.Serve.Git.URL != "" {
		from = "the inventory of " + c.Serve.Git.URL
	}
	say(s.errOut, "serving %s, with the state in %s\n", from, c.State)
	if file := s.configFile(); file != "" {
		say(s.errOut, "settings from %s\n", settings.Absolute(file))
	}
	if address, err := c.ServerAddress(); err == nil {
		say(s.errOut, "boot services at %s: DHCP (%s), TFTP %s, HTTP %s\n", address, c.DHCP.Mode, c.TFTP.Listen, c.HTTP.Listen)
	}
	if admin != nil {
		scheme := "http"
		if c.Admin.CertFile != "" {
			scheme = "https"
		}
		say(s.errOut, "the dashboard is at %s://%s; `provision dashboard` prints a link that signs you in\n", scheme, admin)
	}
	say(s.errOut, "Ctrl-C stops the service; --log-level info logs more\n")
}

// serveAll runs the parts of the daemon until ctx ends or one of them fails.
func (s *session) serveAll(ctx context.Context, d *daemon.Daemon, inventory *followed, admin *web.Server, hooks *webhook.Sender) error {
	outer := ctx
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return d.Run(ctx, inventory.src) })
	group.Go(func() error { return admin.Run(ctx) })
	group.Go(func() error { return hooks.Run(ctx) })
	group.Go(func() error { return notifySystemd(ctx, d, s.log) })
	group.Go(func() error { return s.reloadOnHUP(ctx, d, admin, inventory.settings) })
	group.Go(func() error {
		s.logDueCertificate(ctx, admin)
		return nil
	})
	err := group.Wait()
	if outer.Err() != nil && (err == nil || errors.Is(err, context.Canceled)) {
		return nil // a service ends by a signal
	}
	if err != nil {
		return &statusError{exitFailed, err.Error()}
	}
	return nil
}

// reloadOnHUP reads provision.yaml again at each SIGHUP, and lets the daemon read the inventory.
func (s *session) reloadOnHUP(ctx context.Context, d *daemon.Daemon, admin *web.Server, file *daemonSettings) error {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	defer signal.Stop(hup)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-hup:
			notifyReloading()
			if err := s.reload(d, admin); err != nil {
				s.log.Error("the configuration was not reloaded, and the previous one stays in use", "error", err)
			} else {
				file.noteApplied()
				s.log.Info("the configuration was reloaded")
			}
			_ = d.Reload(ctx) // only sends a request, which cannot fail
			notifyReady()
		}
	}
}

// reload applies the settings that can change while the daemon runs. If any other setting has changed,
// it returns an error that names it, and applies nothing.
func (s *session) reload(d *daemon.Daemon, admin *web.Server) error {
	next, err := s.loadConfig()
	if err != nil {
		return err
	}
	if fixed := fixedDiffers(s.config, next); fixed != "" {
		return fmt.Errorf("%s cannot change while the daemon is running: restart it", fixed)
	}
	changeable, err := reloadable(&next)
	if err != nil {
		return err
	}
	if err := admin.Reload(); err != nil {
		return err
	}
	d.Set(changeable)
	return nil
}

// fixedDiffers returns the name of the first part of provision.yaml that differs and cannot be reloaded,
// or "".
func fixedDiffers(before, after settings.File) string {
	for _, c := range []*settings.File{&before, &after} {
		c.Power, c.Budgets, c.Serve.AutoInstall, c.Serve.AutoUpgrade = settings.Power{}, settings.Budgets{}, false, false
		c.Serve.AutoConfigure, c.Serve.AutoDefrag, c.Serve.Git.Allow = false, false, nil
		c.Serve.InstallPoweredOn, c.Serve.ProbeInterval = false, 0
	}
	a, b := reflect.ValueOf(before), reflect.ValueOf(after)
	for i := range a.NumField() {
		if !reflect.DeepEqual(a.Field(i).Interface(), b.Field(i).Interface()) {
			return a.Type().Field(i).Tag.Get("yaml")
		}
	}
	return ""
}

// reloadable returns the settings that can change while the daemon runs.
func reloadable(c *settings.File) (daemon.Settings, error) {
	limit, err := lifecycle.ParseShare(c.Budgets.MaxFailures)
	if err != nil {
		return daemon.Settings{}, usageError("budgets.maxFailures: %v", err)
	}
	return daemon.Settings{
		AutoInstall: c.Serve.AutoInstall, InstallPoweredOn: c.Serve.InstallPoweredOn, AutoUpgrade: c.Serve.AutoUpgrade, AutoConfigure: c.Serve.AutoConfigure,
		MaxFailures: limit, Power: c.Power.Limits(), Budgets: c.Budgets.Limits(), RebootsPerDay: c.Budgets.RebootsPerDay,
		ProbeInterval: c.Serve.ProbeInterval, AutoDefrag: c.Serve.AutoDefrag, PlanCommits: c.Serve.Git.PlanCommits,
	}, nil
}

// placeFlags returns the flags with which a command in any folder of this host reaches this daemon.
func (s *session) placeFlags() (flags []string) {
	for _, f := range [][2]string{{"--config", s.configFile()}, {"--inventory", s.flags.inventory}, {"--state", s.flags.state}} {
		if _, err := os.Stat(f[1]); err != nil { // it is not given, or it is a URL, which may have a password
			continue
		}
		if path, err := filepath.Abs(f[1]); err == nil && path != settings.PackageFile {
			flags = append(flags, f[0], path)
		}
	}
	return flags
}

// adminServer makes the server of the admin API. It listens on a socket, and on TCP if that is
// configured.
func (s *session) adminServer(d *daemon.Daemon, count *metrics.Set) (*web.Server, error) {
	admin := s.config.Admin
	listen, optional := admin.Address()
	registry := prometheus.NewRegistry()
	registry.MustRegister(d.Collector(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), count)
	pages, err := dashboard.New(dashboard.Options{Control: d, Version: buildVersion(), Log: s.log, Flags: s.placeFlags()})
	if err != nil {
		return nil, err
	}
	server, err := web.New(d, web.Options{
		Dashboard: pages,
		Metrics:   promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}),
		Socket:    s.config.Socket(), Listen: listen, ListenOptional: optional, TokenFile: admin.TokenFile, ReadTokenFile: admin.ReadTokenFile,
		CertFile: admin.CertFile, KeyFile: admin.KeyFile, ClientCAFile: admin.ClientCAFile, Admins: admin.Admins, Readers: admin.Readers,
		Version: buildVersion(), Log: s.log,
	})
	if err != nil {
		return nil, usageError("%v", err)
	}
	if server.Certificate() != nil {
		registry.MustRegister(newCertificateMetric(server))
	}
	return server, nil
}
