package cluster

import (
	"fmt"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// Config is the section upgrade of provision.yaml.
type Config struct {
	// Registry is where nodes pull installers from: the Image Factory or a mirror of it.
	Registry string `yaml:"registry"`
	// MaxUnavailable is how many workers may be unavailable at the same time, such as 2 or 25%.
	MaxUnavailable string `yaml:"maxUnavailable"`
	// Windows are the times in which the upgrade of a node may begin, for clusters without windows of their own.
	Windows        maintenance.Windows `yaml:"windows"`
	GateTimeout    time.Duration       `yaml:"gateTimeout"`
	PullTimeout    time.Duration       `yaml:"pullTimeout"`
	DrainTimeout   time.Duration       `yaml:"drainTimeout"`
	InstallTimeout time.Duration       `yaml:"installTimeout"`
	RebootTimeout  time.Duration       `yaml:"rebootTimeout"`
	VerifyTimeout  time.Duration       `yaml:"verifyTimeout"`
	CallTimeout    time.Duration       `yaml:"callTimeout"`
	// Poll is the time between two looks at a node. Grace is how long to wait for a reboot that may have been ordered.
	Poll  time.Duration `yaml:"poll"`
	Grace time.Duration `yaml:"grace"`
	// LeaseDuration and LeaseRenew configure the Lease that prevents two upgrades of one cluster.
	LeaseDuration time.Duration `yaml:"leaseDuration"`
	LeaseRenew    time.Duration `yaml:"leaseRenew"`
	// Snapshots is the folder that gets a snapshot of etcd before the first control plane changes. Empty takes none.
	Snapshots string `yaml:"snapshots"`
	// KeepSnapshots is how many snapshots of each cluster are kept.
	KeepSnapshots int `yaml:"keepSnapshots"`
	// Checks must pass before and after each node. Hooks run around each node or the whole upgrade.
	Checks maintenance.Checks `yaml:"checks"`
	Hooks  maintenance.Hooks  `yaml:"hooks"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		Registry: upgrade.DefaultRegistry, MaxUnavailable: "1", KeepSnapshots: 5,
		GateTimeout: 10 * time.Minute, PullTimeout: 15 * time.Minute, DrainTimeout: 5 * time.Minute, InstallTimeout: 15 * time.Minute,
		RebootTimeout: 20 * time.Minute, VerifyTimeout: 10 * time.Minute, CallTimeout: 15 * time.Second,
		Poll: 5 * time.Second, Grace: 90 * time.Second, LeaseDuration: 15 * time.Minute, LeaseRenew: 10 * time.Second,
	}
}

// durations returns all durations by their keys.
func (c *Config) durations() map[string]time.Duration {
	return map[string]time.Duration{
		"gateTimeout": c.GateTimeout, "pullTimeout": c.PullTimeout, "drainTimeout": c.DrainTimeout, "installTimeout": c.InstallTimeout,
		"rebootTimeout": c.RebootTimeout, "verifyTimeout": c.VerifyTimeout, "callTimeout": c.CallTimeout, "poll": c.Poll, "grace": c.Grace,
		"leaseDuration": c.LeaseDuration, "leaseRenew": c.LeaseRenew,
	}
}

// Check returns an error for a value that makes no sense.
func (c *Config) Check() error {
	for key, value := range c.durations() {
		if value <= 0 {
			return fmt.Errorf("upgrade.%s is %v: it must be more than zero", key, value)
		}
	}
	if c.LeaseDuration < 3*c.LeaseRenew {
		return fmt.Errorf("upgrade.leaseDuration is %v: it must be at least three times upgrade.leaseRenew (%v)", c.LeaseDuration, c.LeaseRenew)
	}
	if c.Snapshots != "" && c.KeepSnapshots < 1 {
		return fmt.Errorf("upgrade.keepSnapshots is %d: it must be at least 1", c.KeepSnapshots)
	}
	if _, err := lifecycle.ParseShare(c.MaxUnavailable); err != nil {
		return fmt.Errorf("upgrade.maxUnavailable: %w", err)
	}
	if err := c.Windows.Check(); err != nil {
		return fmt.Errorf("upgrade.%w", err)
	}
	return nil
}

func (c *Config) timeouts() upgrade.Timeouts {
	return upgrade.Timeouts{
		Gate: c.GateTimeout, Pull: c.PullTimeout, Drain: c.DrainTimeout, Install: c.InstallTimeout, Reboot: c.RebootTimeout,
		Verify: c.VerifyTimeout, Call: c.CallTimeout, Poll: c.Poll, Grace: c.Grace,
	}
}
