package cli

import (
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/notify/metrics"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe"
	"github.com/talos-provision/provision/pxe/assets"
)

// hostOptions returns the options of this host, which follow from provision.yaml.
func (s *session) hostOptions(state *store.Store) (host.Options, error) {
	c := &s.config
	delivery, err := install.ParseDelivery(c.Talos.Delivery)
	if err != nil {
		return host.Options{}, usageError("%v", err)
	}
	return host.Options{
		Site: c.Site, Store: state, Shared: c.SharesState(),
		Boot: func() (pxe.Options, error) {
			options, err := c.BootServices()
			return configured(options, blameMissingSettings(s.app, err))
		},
		BootURL: func() (string, error) {
			url, err := c.BootURL()
			return configured(url, blameMissingSettings(s.app, err))
		},
		Unknown: c.DHCP.Admission(), GivesAddresses: c.DHCP.Mode == settings.ModeServer,
		Delivery: delivery, Kexec: c.Talos.Kexec, Power: c.Power.Limits(), Budgets: c.Budgets.Limits(),
		Upgrades: host.Upgrades{
			Config: c.Upgrade, Factory: c.Assets.Factory, Releases: filepath.Join(c.Assets.Cache, "versions.json"), Holder: controllerName(c),
			FactoryClient: c.Assets.Client(), Backup: c.Backups(), SettingsFile: settings.Absolute(s.configFile()),
		},
		BMCs: s.bmcs, Outlets: c.PowerDrivers.Open(), Password: s.password, Log: s.log,
	}, nil
}

// daemonOptions returns the options of a daemon on a host.
func (s *session) daemonOptions(h host.Options) (daemon.Options, error) {
	c := &s.config
	changeable, err := reloadable(c)
	o := daemon.Options{
		Store: h.Store, Host: host.New(h), Site: c.Site, Settings: changeable, KeepEvents: c.Serve.KeepEvents, Checks: c.Checks, Log: s.log,
		CheckedOut: checkedOut, IgnoreController: s.flags.ignoreController,
		Contact: func() kubernetes.Contact { return s.contact(nil) },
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

// assetCache opens the cache of boot files, and tells it the schematics of the given nodes.
func (s *session) assetCache(nodes []inventory.Node, count *metrics.Set) (*assets.Cache, error) {
	cache, err := s.config.AssetCache(assets.Options{Log: s.log, OnOpen: count.AssetOpened, OnFetch: count.AssetFetched, OnProgress: s.pulls.progress})
	if err != nil {
		return nil, err
	}
	count.Caching(cache)
	return cache, host.Know(cache, nodes)
}

// configured gives an error in provision.yaml the exit status of a configuration error, wherever it is
// found.
func configured[T any](value T, err error) (T, error) {
	if err != nil {
		err = causedError{&statusError{exitUsage, err.Error()}, err}
	}
	return value, err
}
