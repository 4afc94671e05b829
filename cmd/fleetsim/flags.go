package main

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
)

const defaultDir = ".demo"

// options are the options of the command line.
type options struct {
	config fleet.Config
	level  slog.Level
	oracle string // the file for the truth at the end, or ""
}

func parse(args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("fleetsim", flag.ExitOnError)
	flags.TextVar(&o.level, "log-level", slog.LevelError, "debug, info, warn or error")
	flags.StringVar(&o.oracle, "oracle", "", "`file` to write every machine's ground truth to on exit, for \"fleetsim check\"")
	vendor := flags.String("vendor", "supermicro", "vendor whose BMCs are emulated")
	network := flags.String("network", "127.80.0.0/16", "a /16 of 127.0.0.0/8 for all addresses of the fleet")
	fleetFlags(flags, &o.config)
	timeFlags(flags, &o.config)
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	var err error
	if o.config.Network, err = netip.ParsePrefix(*network); err != nil {
		return o, fmt.Errorf("--network: %w", err)
	}
	if !o.config.Network.Addr().IsLoopback() || o.config.Network.Bits() != 16 {
		return o, fmt.Errorf("--network %s: must be a /16 of 127.0.0.0/8", *network)
	}
	profile, found := redfishtest.ProfileNamed(*vendor)
	if !found {
		return o, fmt.Errorf("--vendor %s: unknown vendor", *vendor)
	}
	o.config.Profile = profile
	o.config.RegisterSchematics = true
	return o, checkFlags(o.config)
}

// checkFlags returns an error if a flag needs another one.
func checkFlags(config fleet.Config) error {
	if (config.Installed || config.Kubernetes) && !config.MachineConfigs {
		return errors.New("--installed and --kubernetes need --machine-configs")
	}
	if config.MachineConfigs && len(config.Clusters) == 0 {
		return errors.New("--machine-configs needs roles: name the clusters with --clusters")
	}
	return nil
}

// fleetFlags adds the flags for the machines of the fleet and their faults.
func fleetFlags(flags *flag.FlagSet, config *fleet.Config) {
	flags.StringVar(&config.Dir, "dir", defaultDir, "directory for inventory, configuration, state and cache; a demo uses a temporary one unless this is given")
	flags.StringVar(&config.Cluster, "cluster", "demo", "name of the cluster")
	flags.IntVar(&config.Nodes, "nodes", 12, "number of machines")
	flags.Func("clusters", "clusters instead of --cluster and --nodes, as `name:control-planes:workers,...`", func(text string) (err error) {
		config.Clusters, err = parseClusters(text)
		return err
	})
	flags.BoolVar(&config.MachineConfigs, "machine-configs", false, "write a machine config for every node of --clusters, and talosconfigs")
	flags.BoolVar(&config.DeliverByURL, "deliver-by-url", false, "have provision.yaml deliver machine configs by URL")
	flags.BoolVar(&config.Installed, "installed", false, "start with the machines of --clusters installed and powered on; needs --machine-configs")
	flags.BoolVar(&config.Kubernetes, "kubernetes", false, "run a real Kubernetes API for each cluster, from e2e/deps.sh; needs --machine-configs")
	flags.BoolFunc("used-disks", "give each machine three data disks with what Ceph, LVM and another system have left, for \"provision wipe\"", adjustWith(config, (*fleet.Machine).AddUsedDisks))
	flags.BoolFunc("used-rack", "emulate nine kinds of used servers in turn, with RAID, multipath, remote volumes, ZFS, flash and failing controllers", adjustWith(config, (*fleet.Machine).MakeUsed))
	flags.Func("releases", "Talos versions that have an installer, as `v1.12.12,...` (default all)", func(text string) error {
		config.Releases = strings.Split(text, ",")
		return nil
	})
	flags.IntVar(&config.PerChassis, "per-chassis", 4, "boards per chassis, which share its serial")
	flags.StringVar(&config.TalosVersion, "talos-version", "v1.14.1", "Talos version in the inventory")
	flags.Uint64Var(&config.Seed, "seed", 0, "random seed for each machine's vendor, faults and timing")
	flags.Func("vendors", "mix of vendors instead of --vendor, by weight, as `supermicro:4,dell:3,...`", func(text string) (err error) {
		config.Vendors, err = fleet.ParseVendors(text)
		return err
	})
	flags.Func("faults", "faults, each with its share of the machines, as `bmc-auth=0.01,packet-loss=0.05:0.2,...`; the second number is the strength. The faults are "+strings.Join(fleet.FaultNames(), ", "), func(text string) (err error) {
		config.Faults, err = fleet.ParseRates(text)
		return err
	})
	flags.BoolVar(&config.SharedBMCs, "shared-bmcs", false, "use one listener for the BMCs of all machines; automatic if the process cannot open one for each")
	flags.IntVar(&config.ImageSize, "image-size", 1<<20, "size of the kernel and of the initramfs, in bytes")
}

// adjustWith returns the function of a flag that changes each machine.
func adjustWith(config *fleet.Config, adjust func(*fleet.Machine)) func(string) error {
	return func(text string) error {
		wanted, err := strconv.ParseBool(text)
		if config.Adjust = nil; wanted {
			config.Adjust = adjust
		}
		return err
	}
}

// timeFlags adds the flags for the speed of the machines, and for the timeouts of the controller.
func timeFlags(flags *flag.FlagSet, config *fleet.Config) {
	flags.TextVar(&config.Delays.PowerLag, "power-lag", fleet.Fixed(500*time.Millisecond), "time that a BMC takes to power on or off, as 500ms, uniform:1s-3s or normal:2s,500ms")
	flags.TextVar(&config.Delays.POST, "post", fleet.Fixed(2*time.Second), "time from power-on to the first DHCP packet, in the same form")
	flags.TextVar(&config.Delays.KernelTime, "kernel-time", fleet.Fixed(2*time.Second), "time from the kernel's start to the Talos API, in the same form")
	flags.IntVar(&config.Attempts, "attempts", 2, "maximum power cycles per node, for provision.yaml")
	flags.DurationVar(&config.BootTimeout, "boot-timeout", 2*time.Minute, "timeout from power-on to maintenance mode, for provision.yaml")
	flags.DurationVar(&config.InstallTime, "install-time", 3*time.Second, "time that Talos takes to install itself")
	flags.DurationVar(&config.ReadyTime, "ready-time", time.Second, "time of each late step of an installed node's boot: etcd, kubelet, ready")
}

// parseClusters reads a text such as "k8s-prod:3:1,k8s-test:1:1".
func parseClusters(text string) ([]fleet.Cluster, error) {
	var all []fleet.Cluster
	for part := range strings.SplitSeq(text, ",") {
		fields := strings.Split(part, ":")
		if len(fields) != 3 || fields[0] == "" {
			return nil, fmt.Errorf("%q: expected the form k8s-prod:3:1", part)
		}
		controlPlanes, err := strconv.ParseUint(fields[1], 10, 16)
		if err != nil || controlPlanes == 0 {
			return nil, fmt.Errorf("%q: a cluster needs at least one control plane", part)
		}
		workers, err := strconv.ParseUint(fields[2], 10, 16)
		if err != nil {
			return nil, fmt.Errorf("%q: %q is not a valid number of workers", part, fields[2])
		}
		all = append(all, fleet.Cluster{Name: fields[0], ControlPlanes: int(controlPlanes), Workers: int(workers)})
	}
	return all, nil
}
