package cluster

import (
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Config is the section upgrade of provision.yaml.
type Config struct {
	// Registry is where nodes pull installers from: the Image Factory or a mirror of it.
	Registry string `yaml:"registry"`
	// MaxUnavailable is how many workers may be unavailable at the same time, such as `2` or `25%`. Without it, that is one,
	// and a config change that restarts nothing goes in waves of up to a quarter of the workers.
	MaxUnavailable string `yaml:"maxUnavailable"`
	// Windows are the times in which the upgrade of a node may begin, for clusters without windows of their own.
	Windows maintenance.Windows `yaml:"windows"`
	// GateTimeout is how long the cluster may take to become healthy before and after each node.
	GateTimeout time.Duration `yaml:"gateTimeout"`
	// PullTimeout is how long a node may take to pull one installer.
	PullTimeout time.Duration `yaml:"pullTimeout"`
	// DrainTimeout is how long the drain of a node may make no progress.
	DrainTimeout time.Duration `yaml:"drainTimeout"`
	// InstallTimeout is how long an installer may run.
	InstallTimeout time.Duration `yaml:"installTimeout"`
	// RebootTimeout is how long a node may take to reboot, including POST.
	RebootTimeout time.Duration `yaml:"rebootTimeout"`
	// VerifyTimeout is how long a node may take to become healthy after its change, and then its workloads to become Ready.
	VerifyTimeout time.Duration `yaml:"verifyTimeout"`
	// TryTimeout is the try mode timeout, after which a node rolls back its machine config.
	TryTimeout time.Duration `yaml:"tryTimeout"`
	// NoProbePod turns off the pod that a rollout starts on each node before and after its change, and an installation at its end.
	NoProbePod bool `yaml:"noProbePod"`
	// NoWorkloadWait lets the next node begin although a workload has fewer Ready pods than before.
	NoWorkloadWait bool `yaml:"noWorkloadWait"`
	// CallTimeout is the timeout for one Talos or Kubernetes API call.
	CallTimeout time.Duration `yaml:"callTimeout"`
	// Poll is the interval at which a node is polled.
	Poll time.Duration `yaml:"poll"`
	// Grace is how long to wait for a reboot that an interrupted run may have requested, before retrying it.
	Grace time.Duration `yaml:"grace"`
	// LeaseDuration is how long the Lease in the cluster blocks other daemons after its holder has died or been
	// partitioned.
	LeaseDuration time.Duration `yaml:"leaseDuration"`
	// LeaseRenew is how often the Lease is renewed.
	LeaseRenew time.Duration `yaml:"leaseRenew"`
	// Snapshots is the directory that receives an unencrypted etcd snapshot before the first control plane changes, unless
	// `backup` names recipients, a folder or a bucket.
	Snapshots string `yaml:"snapshots"`
	// KeepSnapshots is how many snapshots of each cluster are kept there.
	KeepSnapshots int `yaml:"keepSnapshots"`
	// Checks must pass before and after each node. Hooks run around each node or the whole upgrade.
	Checks maintenance.Checks `yaml:"checks"`
	Hooks  maintenance.Hooks  `yaml:"hooks"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		Registry: rollout.DefaultRegistry, KeepSnapshots: 5,
		GateTimeout: 10 * time.Minute, PullTimeout: 15 * time.Minute, DrainTimeout: 5 * time.Minute, InstallTimeout: 15 * time.Minute,
		RebootTimeout: 20 * time.Minute, VerifyTimeout: 10 * time.Minute, TryTimeout: 4 * time.Minute, CallTimeout: 15 * time.Second,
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
			return input.KeyErrorf("upgrade."+key, " is %v: it must be greater than zero", value)
		}
	}
	if c.TryTimeout < 0 { // a Config of an older program has none, which means the default
		return input.KeyErrorf("upgrade.tryTimeout", " is %v: it must be greater than zero", c.TryTimeout)
	}
	if c.LeaseDuration < 3*c.LeaseRenew {
		return input.KeyErrorf("upgrade.leaseDuration", " is %v: it must be at least three times upgrade.leaseRenew (%v)", c.LeaseDuration, c.LeaseRenew)
	}
	if c.Snapshots != "" && c.KeepSnapshots < 1 {
		return input.KeyErrorf("upgrade.keepSnapshots", " is %d: it must be at least 1", c.KeepSnapshots)
	}
	if _, err := lifecycle.ParseShare(c.MaxUnavailable); err != nil {
		return input.KeyErrorf("upgrade.maxUnavailable", ": %w", err)
	}
	if err := c.Windows.Check(); err != nil {
		return input.BelowKey("upgrade.", err)
	}
	return nil
}

func (c *Config) timeouts() guard.Timeouts {
	return guard.Timeouts{
		Gate: c.GateTimeout, Pull: c.PullTimeout, Drain: c.DrainTimeout, Install: c.InstallTimeout, Reboot: c.RebootTimeout,
		Verify: c.VerifyTimeout, Call: c.CallTimeout, Poll: c.Poll, Grace: c.Grace, Try: c.TryTimeout,
	}
}
