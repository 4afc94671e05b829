package servicecmd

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

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/notify/metrics"
	"github.com/talos-provision/provision/provisioner/notify/webhook"
	"github.com/talos-provision/provision/provisioner/web"
	"github.com/talos-provision/provision/provisioner/web/dashboard"
)

// ServeCommand returns `provision serve`, which runs the daemon.
func ServeCommand(a *session.App) *cobra.Command {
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
		RunE:        func(cmd *cobra.Command, _ []string) error { return serve(cmd.Context(), a) },
		Annotations: map[string]string{session.WorksItself: "true"},
	}
	c.AddCommand(serveConfigCommand(a))
	return c
}

func serve(ctx context.Context, a *session.App) (err error) {
	s, err := a.Open()
	if err != nil {
		return err
	}
	if err := s.Config.Works(); err != nil {
		if named := NameSettingsFile(a, err.Error()); named != err.Error() {
			return errors.New(named)
		}
		return session.BlameMissingSettings(a, err)
	}
	state, err := s.OpenState(ctx, session.Need{Duty: daemon.Boots})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	o, err := s.HostOptions(state)
	if err != nil {
		return err
	}
	inventory := &followed{session: s, settings: newDaemonSettings(s)}
	o.Metrics, o.Password = metrics.New(session.Version), inventory.password
	if o.Cache, err = s.AssetCache(nil, o.Metrics); err != nil {
		return err
	}
	options, err := s.DaemonOptions(o)
	if err != nil {
		return err
	}
	var admin *web.Server
	options.SettingsDrift = inventory.settings.drift
	options.Checks = func() []api.Check { return append(s.Config.Checks(), checkCertificate(admin)...) }
	options.Contact = func() kubernetes.Contact { return s.Contact(admin.Addr()) }
	d, err := daemon.New(options)
	if err != nil {
		return err
	}
	if err := inventory.open(ctx, d); err != nil {
		return session.UsageError("%v", err)
	}
	if admin, err = adminServer(s, d, o.Metrics); err != nil {
		return err
	}
	hooks, err := webhooks(s, state, d, o.Metrics)
	if err != nil {
		return err
	}
	if err := admin.Listen(ctx); err != nil {
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	defer func() { _ = admin.Close() }()
	session.RestoreOwners(s.App)
	tellService(s, admin.Addr())
	return serveAll(ctx, s, d, inventory, admin, hooks)
}

// tellService prints what the service serves and where. A service that prints nothing looks as if it
// hangs.
func tellService(s *session.Session, admin net.Addr) {
	c := s.Config
	from := "the inventory in " + c.Inventory
	if c.Serve.Git.URL != "" {
		from = "the inventory of " + c.Serve.Git.URL
	}
	session.Say(s.ErrOut, "serving %s, with the state in %s\n", from, c.State)
	if file := s.ConfigFile(); file != "" {
		session.Say(s.ErrOut, "settings from %s\n", settings.Absolute(file))
	}
	if address, err := c.ServerAddress(); err == nil {
		session.Say(s.ErrOut, "boot services at %s: DHCP (%s), TFTP %s, HTTP %s\n", address, c.DHCP.Mode, c.TFTP.Listen, c.HTTP.Listen)
	}
	if admin != nil {
		scheme := "http"
		if c.Admin.CertFile != "" {
			scheme = "https"
		}
		session.Say(s.ErrOut, "the dashboard is at %s://%s; `provision dashboard` prints a link that signs you in\n", scheme, admin)
	}
	session.Say(s.ErrOut, "Ctrl-C stops the service; --log-level info logs more\n")
}

// serveAll runs the parts of the daemon until ctx ends or one of them fails.
func serveAll(ctx context.Context, s *session.Session, d *daemon.Daemon, inventory *followed, admin *web.Server, hooks *webhook.Sender) error {
	outer := ctx
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return d.Run(ctx, inventory.src) })
	group.Go(func() error { return admin.Run(ctx) })
	group.Go(func() error { return hooks.Run(ctx) })
	group.Go(func() error { return notifySystemd(ctx, d, s.Log) })
	group.Go(func() error { return reloadOnHUP(ctx, s, d, admin, inventory.settings) })
	group.Go(func() error {
		logDueCertificate(ctx, s, admin)
		return nil
	})
	err := group.Wait()
	if outer.Err() != nil && (err == nil || errors.Is(err, context.Canceled)) {
		return nil // a service ends by a signal
	}
	if err != nil {
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	return nil
}

// reloadOnHUP reads provision.yaml again at each SIGHUP, and lets the daemon read the inventory.
func reloadOnHUP(ctx context.Context, s *session.Session, d *daemon.Daemon, admin *web.Server, file *daemonSettings) error {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	defer signal.Stop(hup)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-hup:
			notifyReloading()
			if err := reload(s, d, admin); err != nil {
				s.Log.Error("the configuration was not reloaded, and the previous one stays in use", "error", err)
			} else {
				file.noteApplied()
				s.Log.Info("the configuration was reloaded")
			}
			_ = d.Reload(ctx) // only sends a request, which cannot fail
			notifyReady()
		}
	}
}

// reload applies the settings that can change while the daemon runs. If any other setting has changed,
// it returns an error that names it, and applies nothing.
func reload(s *session.Session, d *daemon.Daemon, admin *web.Server) error {
	next, err := s.LoadConfig()
	if err != nil {
		return err
	}
	if fixed := fixedDiffers(s.Config, next); fixed != "" {
		return fmt.Errorf("%s cannot change while the daemon is running: restart it", fixed)
	}
	changeable, err := session.Reloadable(&next)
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

// placeFlags returns the flags with which a command in any folder of this host reaches this daemon.
func placeFlags(s *session.Session) (flags []string) {
	for _, f := range [][2]string{{"--config", s.ConfigFile()}, {"--inventory", s.Flags.Inventory}, {"--state", s.Flags.State}} {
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
func adminServer(s *session.Session, d *daemon.Daemon, count *metrics.Set) (*web.Server, error) {
	admin := s.Config.Admin
	listen, optional := admin.Address()
	registry := prometheus.NewRegistry()
	registry.MustRegister(d.Collector(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), count)
	pages, err := dashboard.New(dashboard.Options{Control: d, Version: session.BuildVersion(), Log: s.Log, Flags: placeFlags(s)})
	if err != nil {
		return nil, err
	}
	server, err := web.New(d, web.Options{
		Dashboard: pages,
		Metrics:   promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}),
		Socket:    s.Config.Socket(), Listen: listen, ListenOptional: optional, TokenFile: admin.TokenFile, ReadTokenFile: admin.ReadTokenFile,
		CertFile: admin.CertFile, KeyFile: admin.KeyFile, ClientCAFile: admin.ClientCAFile, Admins: admin.Admins, Readers: admin.Readers,
		Version: session.BuildVersion(), Log: s.Log,
	})
	if err != nil {
		return nil, session.UsageError("%v", err)
	}
	if server.Certificate() != nil {
		registry.MustRegister(newCertificateMetric(server))
	}
	return server, nil
}
