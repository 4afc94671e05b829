package fleet

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// maxNodes is the number of addresses of each kind.
const maxNodes = 10000

// Config describes a fleet. Only Dir is required.
type Config struct {
	// Dir receives nodes/ (the inventory), provision.yaml and the files that they refer to. It is
	// created.
	Dir string
	// Cluster is the cluster's name, by default "demo".
	Cluster string
	// Nodes is the number of machines, from 1 to 10,000 (by default 12). PerChassis is how many of
	// them share a chassis and its serial (by default 4).
	Nodes, PerChassis int
	// Clusters, if set, replace the one cluster of Nodes machines. Every machine then has a role,
	// and the installed nodes of a cluster find each other.
	Clusters []Cluster
	// MachineConfigs writes a machine config for every machine of Clusters, a talosconfig for each
	// cluster, and the inventory's fields for both.
	MachineConfigs bool
	// Supply, if set, returns the machine configs for Installed and Kubernetes by machine name, in
	// place of MachineConfigs. It is called when the machines exist and are off. A config must have
	// the names of its machine and its cluster, and with Kubernetes the cluster's Fleet.Endpoint. A
	// Spare needs none. The fleet writes them to no file.
	Supply func(*Fleet) (map[string][]byte, error)
	// DeliverByURL sets provision.yaml so that machines fetch their machine configs with
	// talos.config=.
	DeliverByURL bool
	// Installed means that the machines of Clusters are already installed with TalosVersion and
	// switched on. It needs MachineConfigs or Supply.
	Installed bool
	// Containers runs Talos on the Installed machines in container mode, with the configs that
	// `talosctl cluster create` makes for Docker. Such a fleet is there to be adopted: the inventory
	// that it writes describes hardware that Talos does not report.
	Containers bool
	// Kubernetes gives each cluster a real Kubernetes API, where its nodes register. It needs
	// MachineConfigs, Supply or a Rack, and kube-apiserver and etcd from e2e/deps.sh. Without these
	// programs, Start returns kubeapi.ErrNotBuilt.
	Kubernetes bool
	// ConfigureAPIServer runs that kube-apiserver with the keys, encryption and other settings of a control plane's
	// machine config, and restarts it with that static pod, which takes seconds. It needs clusters with one control
	// plane, and MachineConfigs or Supply.
	ConfigureAPIServer bool
	// Profile is the vendor of every BMC, by default Supermicro.
	Profile redfishtest.Profile
	// TalosVersion is the version in the inventory, by default v1.13.9.
	TalosVersion string
	// Contract is the version contract of the machine configs, such as v1.13. The default is that of TalosVersion.
	Contract string
	// Releases are the versions that have installers and that the factory lists. If it is empty,
	// every version has an installer, and there is no list.
	Releases []string
	// Extensions are the official extensions of every version, such as siderolabs/zfs. If it is empty, the factory lists none, and builds any.
	Extensions []string
	// RegisterSchematics makes the factory lack every schematic but VanillaSchematic until it is registered.
	RegisterSchematics bool
	// Network is a /16 of 127.0.0.0/8 for all addresses of the fleet, by default 127.80.0.0/16.
	Network netip.Prefix
	// Rack, if set, puts the fleet on a bridge. Network may then be any network.
	Rack *Rack
	// Nameservers are the only DNS servers that answer the nodes. If it is empty, every server does.
	Nameservers []netip.Addr
	// PowerLag is how long a BMC takes to switch the power. POST is the time until the machine's
	// first DHCP packet. KernelTime is the time from the kernel's start to the Talos API. All may
	// be 0.
	PowerLag, POST, KernelTime time.Duration
	// Delays are the same times if they differ between machines and boots. A zero Delay means the
	// fixed time above.
	Delays Delays
	// Seed decides the vendor, faults and delays of each machine, by its index.
	Seed uint64
	// Vendors, if set, is a mix of vendors that replaces Profile. All machines of a chassis have
	// the same vendor.
	Vendors []VendorShare
	// Draw, if set, returns the vendor of each machine by its index. It replaces Profile and
	// Vendors.
	Draw func(index int) redfishtest.Profile
	// Faults are the shares of machines with each fault. If it is empty, there are no faults.
	Faults Rates
	// Attempts and BootTimeout are the limits in provision.yaml, by default 2 and 2 minutes.
	Attempts    int
	BootTimeout time.Duration
	// SessionTimeout is the time after which a BMC ends an unused session. 0 means never.
	SessionTimeout time.Duration
	// SharedBMCs uses one listener on all addresses of loopback for all BMCs, at a port that the
	// kernel chooses. The fleet does this by itself if the process may not open a listener for each
	// BMC.
	SharedBMCs bool
	// InstallTime is how long Talos takes to install itself. ReadyTime is the duration of each late
	// step in the boot of an installed node (etcd, kubelet, ready).
	InstallTime, ReadyTime time.Duration
	// VIP makes the control planes of each cluster share the address of its Endpoint.
	VIP bool
	// TwoNetworks gives each machine its SecondIP in MachineConfigs. etcd advertises that, and listens only there.
	TwoNetworks bool
	// CSRApprover means that the clusters approve the serving certificates of their kubelets.
	CSRApprover bool
	// Lags are the delays of the running clusters.
	Lags talosnode.Lags
	// TimeScale multiplies the waits of the firmware, such as EDK2's 4 s for offers. The default is
	// 0.05.
	TimeScale float64
	// ImageSize is the size of kernel and initramfs in bytes, by default 256 KiB.
	ImageSize int
	// Adjust changes a machine before its BMC starts, so that a test can add faults. It may be nil.
	Adjust func(*Machine)
	// Log may be nil.
	Log *slog.Logger
}

// Delays are the times that the machines of a fleet take.
type Delays struct {
	// PowerLag is chosen once for each BMC, POST and KernelTime at each boot.
	PowerLag, POST, KernelTime Delay
}

// complete fills in the defaults and validates the result.
func (c Config) complete() (Config, error) {
	c = c.withDefaults()
	if len(c.Clusters) > 0 {
		c.Nodes = 0
		for _, one := range c.Clusters {
			c.Nodes += one.ControlPlanes + one.Workers
		}
	}
	if (c.Kubernetes && c.Rack == nil || c.Installed) && !c.MachineConfigs && c.Supply == nil {
		return c, errors.New("start a fleet with Kubernetes or installed machines: it needs machine configs")
	}
	if c.Rack != nil && (c.MachineConfigs || c.SharedBMCs || len(c.Faults) > 0) {
		return c, errors.New("start a rack: machine configs, shared BMCs and random faults need a fleet on loopback")
	}
	if c.Nodes < 1 || c.Nodes > maxNodes {
		return c, fmt.Errorf("start a fleet of %d nodes: 1 to %d fit the emulated network", c.Nodes, maxNodes)
	}
	if c.PerChassis < 0 || c.Attempts < 0 || c.BootTimeout < 0 {
		return c, errors.New("start a fleet: boards of a chassis, attempts and boot timeout must be 1 or more, or left out")
	}
	if err := c.checkFaults(); err != nil {
		return c, fmt.Errorf("start a fleet with faults: %w", err)
	}
	return c, nil
}

// manyNodes is the fleet size from which BMCs do not keep their requests. They would fill the
// memory, and nobody reads them.
const manyNodes = 1000

func (c Config) requestLimit() int {
	if c.Nodes >= manyNodes {
		return -1
	}
	return 0 // the service's default
}

func (c Config) withDefaults() Config {
	if c.Profile.Name == "" {
		c.Profile = redfishtest.Supermicro()
	}
	c.Cluster = orDefault(c.Cluster, "demo")
	c.Nodes = orDefault(c.Nodes, 12)
	c.PerChassis = orDefault(c.PerChassis, 4)
	c.TalosVersion = orDefault(c.TalosVersion, "v1.13.9")
	c.Network = orDefault(c.Network, netip.MustParsePrefix("127.80.0.0/16"))
	c.TimeScale = orDefault(c.TimeScale, 0.05)
	c.ImageSize = orDefault(c.ImageSize, 256<<10)
	c.Attempts = orDefault(c.Attempts, 2)
	c.BootTimeout = orDefault(c.BootTimeout, 2*time.Minute)
	c.Delays.PowerLag = orDefault(c.Delays.PowerLag, Fixed(c.PowerLag))
	c.Delays.POST = orDefault(c.Delays.POST, Fixed(c.POST))
	c.Delays.KernelTime = orDefault(c.Delays.KernelTime, Fixed(c.KernelTime))
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

func orDefault[T comparable](value, fallback T) T {
	var zero T
	if value == zero {
		return fallback
	}
	return value
}
