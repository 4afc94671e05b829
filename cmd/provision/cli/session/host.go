package session

import (
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/notify/metrics"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe"
	"github.com/talos-provision/provision/pxe/assets"
)

// HostOptions returns the options of this host, which follow from provision.yaml.
func (s *Session) HostOptions(state *store.Store) (host.Options, error) {
	c := &s.Config
	delivery, err := install.ParseDelivery(c.Talos.Delivery)
	if err != nil {
		return host.Options{}, UsageError("%v", err)
	}
	return host.Options{
		Site: c.Site, Store: state, Shared: c.SharesState(),
		Boot: func() (pxe.Options, error) {
			options, err := c.BootServices()
			return Configured(options, BlameMissingSettings(s.App, err))
		},
		BootURL: func() (string, error) {
			url, err := c.BootURL()
			return Configured(url, BlameMissingSettings(s.App, err))
		},
		Unknown: c.DHCP.Admission(), GivesAddresses: c.DHCP.Mode == settings.ModeServer,
		Delivery: delivery, Kexec: c.Talos.Kexec, Power: c.Power.Limits(), Budgets: c.Budgets.Limits(),
		Upgrades: host.Upgrades{
			Config: c.Upgrade, Factory: c.Assets.Factory, Releases: filepath.Join(c.Assets.Cache, "versions.json"), Holder: controllerName(c),
			FactoryClient: c.Assets.Client(), Backup: c.Backups(), SettingsFile: settings.Absolute(s.ConfigFile()),
		},
		BMCs: s.BMCs, Outlets: c.PowerDrivers.Open(), Password: s.Password, Log: s.Log,
	}, nil
}

// DaemonOptions returns the options of a daemon on a host.
func (s *Session) DaemonOptions(h host.Options) (daemon.Options, error) {
	c := &s.Config
	changeable, err := Reloadable(c)
	o := daemon.Options{
		Store: h.Store, Host: host.New(h), Site: c.Site, Settings: changeable, KeepEvents: c.Serve.KeepEvents, Checks: c.Checks, Log: s.Log,
		CheckedOut: checkedOut, IgnoreController: s.Flags.ignoreController,
		Contact: func() kubernetes.Contact { return s.Contact(nil) },
	}
	if store.IsEtcd(c.State) { // otherwise no other controller could take over
		o.Link = c.HasLink
	}
	return o, err
}

// controllerName returns the name of this controller for other controllers. It is the same for each of
// its processes.
func controllerName(c *settings.File) string {
	name, err := os.Hostname()
	if err != nil {
		name = "unknown host"
	}
	state, err := filepath.Abs(c.State)
	if err != nil || c.SharesState() {
		state = c.State
	}
	return "provision on " + name + " with state " + state
}

// AssetCache opens the cache of boot files, and tells it the schematics of the given nodes.
func (s *Session) AssetCache(nodes []inventory.Node, count *metrics.Set) (*assets.Cache, error) {
	cache, err := s.Config.AssetCache(assets.Options{Log: s.Log, OnOpen: count.AssetOpened, OnFetch: count.AssetFetched, OnProgress: s.Pulls.Progress})
	if err != nil {
		return nil, err
	}
	count.Caching(cache)
	return cache, host.Know(cache, nodes)
}

// Configured gives an error in provision.yaml the exit status of a configuration error, wherever it is
// found.
func Configured[T any](value T, err error) (T, error) {
	if err != nil {
		err = causedError{&StatusError{ExitUsage, err.Error()}, err}
	}
	return value, err
}

// Reloadable returns the settings that can change while the daemon runs.
func Reloadable(c *settings.File) (daemon.Settings, error) {
	limit, err := lifecycle.ParseShare(c.Budgets.MaxFailures)
	if err != nil {
		return daemon.Settings{}, UsageError("budgets.maxFailures: %v", err)
	}
	return daemon.Settings{
		AutoInstall: c.Serve.AutoInstall, InstallPoweredOn: c.Serve.InstallPoweredOn, AutoUpgrade: c.Serve.AutoUpgrade, AutoConfigure: c.Serve.AutoConfigure,
		MaxFailures: limit, Power: c.Power.Limits(), Budgets: c.Budgets.Limits(), RebootsPerDay: c.Budgets.RebootsPerDay,
		ProbeInterval: c.Serve.ProbeInterval, AutoDefrag: c.Serve.AutoDefrag, PlanCommits: c.Serve.Git.PlanCommits,
	}, nil
}

// PolicyOf returns what the settings let a commit name on this host.
func PolicyOf(g settings.Git) allowlist.Policy {
	return allowlist.Policy{FromGit: g.URL != "", Verified: len(g.VerifyKeys) > 0, Path: g.Path, Allowed: g.Allow}
}

// checkedOut returns the commit of an inventory in a git checkout.
func checkedOut(g source.Generation, cluster string) store.PastCommit {
	folder := checkout.Resolved(g.Folder)
	commit, found := checkout.HeadCommit(folder)
	if !found || g.Tree == nil {
		return store.PastCommit{}
	}
	files, err := findChangedFiles(folder, commit.Hash, g.Tree, cluster)
	return store.PastCommit{Hash: commit.Hash, Author: commit.Author, Subject: commit.Subject, Dirty: err != nil || len(files) > 0}
}
