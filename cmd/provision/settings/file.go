// Package settings reads provision.yaml, and returns what follows directly from it.
package settings

import (
	"cmp"
	"net/netip"
	"os"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/outlet"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// DefaultFile is read if no flag names a file. If it does not exist, PackageFile is read.
const (
	DefaultFile = "provision.yaml"
	PackageFile = "/etc/provision/provision.yaml"
)

// File is the content of provision.yaml. Every field has a default. Flags win over the environment
// (PROVISION_*), which wins over the file. The comments of its fields, and of the fields below them, are
// the meanings in docs/reference/configuration.md.
type File struct {
	// Inventory is the inventory directory. `--inventory` and `PROVISION_INVENTORY` override it.
	Inventory string `yaml:"inventory"`
	// State is the directory for the state, the DHCP leases and the socket. For several daemons it is
	// `etcd://host:2379,host:2379/prefix`, or `etcd+tls://…` with TLS. `--state` and `PROVISION_STATE` override it.
	State string `yaml:"state"`
	Etcd  Etcd   `yaml:"etcd"`
	// Local is the directory for the leases, the socket and the checkouts of this host if the state is in etcd.
	Local string `yaml:"local"`
	// Site limits the daemon to the nodes with this value of the label `site`. Empty means all nodes.
	Site    string  `yaml:"site"`
	Network Network `yaml:"network"`
	DHCP    DHCP    `yaml:"dhcp"`
	TFTP    TFTP    `yaml:"tftp"`
	HTTP    HTTP    `yaml:"http"`
	// IPXEDir is the directory with the iPXE binaries. If it is not set, those in `ipxe` next to this file are preferred.
	// `PROVISION_IPXE_DIR` overrides it.
	IPXEDir string `yaml:"ipxeDir"`
	Assets  Assets `yaml:"assets"`
	Power   Power  `yaml:"power"`
	// PowerDrivers switch machines that have no BMC.
	PowerDrivers outlet.Drivers  `yaml:"powerDrivers"`
	Budgets      Budgets         `yaml:"budgets"`
	Talos        Talos           `yaml:"talos"`
	Upgrade      cluster.Config  `yaml:"upgrade"`
	Backup       backup.Settings `yaml:"backup"`
	Admin        Admin           `yaml:"admin"`
	Serve        Serve           `yaml:"serve"`
	// Webhooks receive the events, from the daemon that leads the site.
	Webhooks []Webhook `yaml:"webhooks"`
	Client   Client    `yaml:"client"`
}

// Network says where this host is in the provisioning network.
type Network struct {
	// Interface is this host's interface in the provisioning network. DHCP listens only there, and advertises
	// its IPv4 address.
	Interface string `yaml:"interface"`
	// Interfaces are several interfaces, each in its own provisioning network, instead of `interface`. Machines
	// get the address of the one in their network.
	Interfaces []string `yaml:"interfaces"`
	// Address is this host's address, or a VIP that several daemons share. It is needed if the interface
	// has several addresses, and with `interfaces` if BMCs are given a URI (`bmc.boot`).
	Address netip.Addr `yaml:"address"`
}

// Power limits how many machines are powered on at the same time.
type Power struct {
	// Parallel is the number of machines that are powered on in one window.
	Parallel int `yaml:"parallel"`
	// Window is the length of a window.
	Window time.Duration `yaml:"window"`
	// Jitter is the time over which the machines of a window are spread at random. It does not lengthen the window.
	Jitter time.Duration `yaml:"jitter"`
	// PerChassis limits the power-ons in one window for boards that report the same system serial. 0 means no limit.
	PerChassis int `yaml:"perChassis"`
	// PerRack limits the power-ons in one window for the nodes of a rack. 0 means no limit.
	PerRack int `yaml:"perRack"`
	// RackLabel is the label that names a node's rack.
	RackLabel string `yaml:"rackLabel"`
}

// Limits returns the limits for the controller.
func (p Power) Limits() power.Limits {
	return power.Limits{
		Parallel: p.Parallel, Window: p.Window, Jitter: p.Jitter, PerChassis: p.PerChassis, PerRack: p.PerRack, RackLabel: p.RackLabel,
	}
}

func (p Power) check() error {
	switch {
	case p.Parallel < 1:
		return input.KeyErrorf("power.parallel", " is %d: must be at least 1", p.Parallel)
	case p.PerChassis < 0 || p.PerRack < 0:
		return input.KeyErrorf("power.perChassis", " is %d and power.perRack %d: use a number of nodes, or 0 for no limit", p.PerChassis, p.PerRack)
	case p.Window < 0 || p.Jitter < 0:
		return input.KeyErrorf("power.window", " is %s and power.jitter %s: a duration cannot be negative", p.Window, p.Jitter)
	}
	return nil
}

// Budgets limit what a run does to one node.
type Budgets struct {
	// Attempts is the maximum number of network boots per node in a job. A node may also be restarted twice from its own disk.
	Attempts int `yaml:"attempts"`
	// MinRebootInterval is the minimum time between two power cycles of a node, across all runs.
	MinRebootInterval time.Duration `yaml:"minRebootInterval"`
	// RebootsPerDay is how often the daemon's automatic rollouts may reboot a machine in 24 hours. One that needs more
	// waits, unless the machine had none. Commands neither count nor wait.
	RebootsPerDay int `yaml:"rebootsPerDay"`
	// BootTimeout is the timeout for each boot stage. `bootTimeout` in the inventory overrides it for a node.
	BootTimeout time.Duration `yaml:"bootTimeout"`
	// InstallTimeout is the timeout from applying a machine config until the node responds after booting from disk.
	InstallTimeout time.Duration `yaml:"installTimeout"`
	// ReadyTimeout is the timeout for an installed node to become Ready.
	ReadyTimeout time.Duration `yaml:"readyTimeout"`
	// MaxFailures is the number of failed nodes, such as `3` or `10%`, at which a job stops powering on nodes. Empty
	// means no limit. `--max-failures` overrides it.
	MaxFailures string `yaml:"maxFailures"`
}

// Limits returns the limits for the controller.
func (b Budgets) Limits() install.Budgets {
	return install.Budgets{
		Attempts: b.Attempts, MinRebootInterval: b.MinRebootInterval, BootTimeout: b.BootTimeout,
		InstallTimeout: b.InstallTimeout, ReadyTimeout: b.ReadyTimeout,
	}
}

// Talos has the settings for the installation of Talos.
type Talos struct {
	// Delivery is how machine configs reach their nodes. With `api` they are applied in maintenance mode, and with
	// `url` Talos fetches them with a one-time token.
	Delivery string `yaml:"delivery"`
	// Kexec lets Talos start a new installation without the firmware. That saves one POST, but a wrong boot order then only shows
	// after a power cut.
	Kexec bool `yaml:"kexec"`
}

// Default returns the configuration without a file.
func Default() File {
	return File{
		Inventory: "nodes",
		State:     "/var/lib/provision",
		Local:     "/var/lib/provision",
		DHCP:      DHCP{Mode: ModeServer, Unknown: "boot", Listen: "0.0.0.0:67", RelayPort: 67},
		TFTP:      TFTP{Listen: ":69", SinglePort: true},
		HTTP:      HTTP{Listen: ":8080", MaxTransfers: defaultMaxTransfers},
		IPXEDir:   systemIPXE,
		Assets:    Assets{Factory: "https://factory.talos.dev", Cache: "/var/cache/provision"},
		Power:     Power{Parallel: 8, Window: 10 * time.Second, Jitter: 2 * time.Second, RackLabel: "rack"},
		Budgets:   Budgets{Attempts: 3, RebootsPerDay: daemon.DefaultRebootsPerDay, MinRebootInterval: 5 * time.Minute, BootTimeout: 15 * time.Minute, InstallTimeout: 30 * time.Minute, ReadyTimeout: 15 * time.Minute},
		Serve:     Serve{ProbeInterval: daemon.DefaultProbeInterval},
		Talos:     Talos{Delivery: string(install.DeliverByAPI)},
		Upgrade:   cluster.DefaultConfig(),
		Backup:    backup.DefaultSettings(),
	}
}

// Overrides are flags that win over the file and the environment. Empty ones change nothing.
type Overrides struct {
	Inventory, State, Server, TokenFile string
}

// Load reads the file, and applies the environment and the flags. Without a file, everything has its default.
func Load(file string, flags Overrides) (File, error) {
	c := Default()
	c.IPXEDir = defaultIPXEDir(file)
	places, err := c.readFile(file)
	if err != nil {
		return File{}, err
	}
	for _, o := range []struct {
		target    *string
		env, flag string
	}{
		{&c.Inventory, "PROVISION_INVENTORY", flags.Inventory},
		{&c.State, "PROVISION_STATE", flags.State},
		{&c.Client.Server, "PROVISION_SERVER", flags.Server},
		{&c.Client.TokenFile, "PROVISION_TOKEN_FILE", flags.TokenFile},
		{&c.Admin.Listen, "PROVISION_ADMIN_LISTEN", ""},
		{&c.IPXEDir, "PROVISION_IPXE_DIR", ""},
		{&c.Assets.Factory, "PROVISION_FACTORY", ""},
		{&c.Assets.Cache, "PROVISION_CACHE", ""},
	} {
		*o.target = cmp.Or(o.flag, os.Getenv(o.env), *o.target)
	}
	return c, places.in(c.check())
}

// Find returns the file to read if no flag names one, or "" if there is none.
func Find() string {
	if file := os.Getenv("PROVISION_CONFIG"); file != "" {
		return file
	}
	for _, file := range []string{DefaultFile, PackageFile} {
		if exists(file) {
			return file
		}
	}
	return ""
}

func (c *File) check() error {
	if err := c.checkDHCP(); err != nil {
		return err
	}
	if err := cmp.Or(c.TFTP.check(), c.HTTP.check(), c.Assets.check()); err != nil {
		return err
	}
	if err := cmp.Or(c.Power.check(), c.PowerDrivers.Check()); err != nil {
		return err
	}
	if _, err := lifecycle.ParseShare(c.Budgets.MaxFailures); err != nil {
		return input.KeyErrorf("budgets.maxFailures", ": %w", err)
	}
	if c.Budgets.RebootsPerDay < 1 {
		return input.KeyErrorf("budgets.rebootsPerDay", ": %d is less than 1; `provision suspend` blocks all automatic work", c.Budgets.RebootsPerDay)
	}
	if err := c.Admin.check(); err != nil {
		return err
	}
	if err := c.Serve.check(); err != nil {
		return err
	}
	return cmp.Or(c.Upgrade.Check(), c.Backup.Check())
}
