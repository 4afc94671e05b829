// Package settings reads provision.yaml, and returns what follows directly from it.
package settings

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/talos-provision/provision/provisioner"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
)

// DefaultFile is read if no flag names a file. If it does not exist, the file of the package is read.
const (
	DefaultFile = "provision.yaml"
	packageFile = "/etc/provision/provision.yaml"
)

// File is the content of provision.yaml. Every field has a default. Flags win over the environment
// (PROVISION_*), which wins over the file.
type File struct {
	Inventory string `yaml:"inventory"`
	// State is the folder with the state file and the DHCP leases, or etcd://host:2379,….
	State string `yaml:"state"`
	Etcd  Etcd   `yaml:"etcd"`
	// Local is the folder for the files of this host if the state is in etcd.
	Local string `yaml:"local"`
	// Site is the value of the label `site` of the nodes that this controller works on. Empty means all nodes.
	Site    string         `yaml:"site"`
	Network Network        `yaml:"network"`
	DHCP    DHCP           `yaml:"dhcp"`
	TFTP    TFTP           `yaml:"tftp"`
	HTTP    HTTP           `yaml:"http"`
	IPXEDir string         `yaml:"ipxeDir"`
	Assets  Assets         `yaml:"assets"`
	Power   Power          `yaml:"power"`
	Budgets Budgets        `yaml:"budgets"`
	Talos   Talos          `yaml:"talos"`
	Upgrade cluster.Config `yaml:"upgrade"`
	Admin   Admin          `yaml:"admin"`
	Serve   Serve          `yaml:"serve"`
	// Webhooks receive the events, from the daemon that leads the site.
	Webhooks []Webhook `yaml:"webhooks"`
	Client   Client    `yaml:"client"`
}

// Network says where this host is in the provisioning network.
type Network struct {
	// Interface is the port in the provisioning network. Interfaces names several ports, each in its own
	// network.
	Interface  string   `yaml:"interface"`
	Interfaces []string `yaml:"interfaces"`
	// Address is this host's address in that network. Machines are told to load their files from it.
	Address netip.Addr `yaml:"address"`
}

// Power limits how many machines are powered on at the same time.
type Power struct {
	Parallel int           `yaml:"parallel"`
	Window   time.Duration `yaml:"window"`
	Jitter   time.Duration `yaml:"jitter"`
	// PerChassis and PerRack limit the power-ons in one window, for a chassis and for nodes with the same
	// value of the label RackLabel. 0 means no limit.
	PerChassis int    `yaml:"perChassis"`
	PerRack    int    `yaml:"perRack"`
	RackLabel  string `yaml:"rackLabel"`
}

// Limits returns the limits for the controller.
func (p Power) Limits() provisioner.Power {
	return provisioner.Power{
		Parallel: p.Parallel, Window: p.Window, Jitter: p.Jitter, PerChassis: p.PerChassis, PerRack: p.PerRack, RackLabel: p.RackLabel,
	}
}

func (p Power) check() error {
	switch {
	case p.Parallel < 1:
		return fmt.Errorf("power.parallel is %d: at least 1 is needed", p.Parallel)
	case p.PerChassis < 0 || p.PerRack < 0:
		return fmt.Errorf("power.perChassis is %d and power.perRack %d: give a number of nodes, or 0 for no limit", p.PerChassis, p.PerRack)
	case p.Window < 0 || p.Jitter < 0:
		return fmt.Errorf("power.window is %s and power.jitter %s: a time cannot be negative", p.Window, p.Jitter)
	}
	return nil
}

// Budgets limit what a run does to one node.
type Budgets struct {
	Attempts          int           `yaml:"attempts"`
	MinRebootInterval time.Duration `yaml:"minRebootInterval"`
	BootTimeout       time.Duration `yaml:"bootTimeout"`
	InstallTimeout    time.Duration `yaml:"installTimeout"`
	ReadyTimeout      time.Duration `yaml:"readyTimeout"`
	// MaxFailures is a number or a share of nodes, such as 3 or 10%. A run ends when so many have failed.
	MaxFailures string `yaml:"maxFailures"`
}

// Limits returns the limits for the controller.
func (b Budgets) Limits() provisioner.Budgets {
	return provisioner.Budgets{
		Attempts: b.Attempts, MinRebootInterval: b.MinRebootInterval, BootTimeout: b.BootTimeout,
		InstallTimeout: b.InstallTimeout, ReadyTimeout: b.ReadyTimeout,
	}
}

// Talos has the settings for the installation of Talos.
type Talos struct {
	// Delivery says how machine configs reach their nodes: api or url.
	Delivery string `yaml:"delivery"`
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
		Budgets:   Budgets{Attempts: 3, MinRebootInterval: 5 * time.Minute, BootTimeout: 15 * time.Minute, InstallTimeout: 30 * time.Minute, ReadyTimeout: 15 * time.Minute},
		Talos:     Talos{Delivery: string(provisioner.DeliverByAPI)},
		Upgrade:   cluster.DefaultConfig(),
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
	for _, file := range []string{DefaultFile, packageFile} {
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
	if err := c.Power.check(); err != nil {
		return err
	}
	if _, err := lifecycle.ParseShare(c.Budgets.MaxFailures); err != nil {
		return fmt.Errorf("budgets.maxFailures: %w", err)
	}
	if err := c.Admin.check(); err != nil {
		return err
	}
	if err := c.Serve.check(); err != nil {
		return err
	}
	return c.Upgrade.Check()
}
