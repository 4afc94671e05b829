package talosnode

import (
	"fmt"
	"slices"
)

// boot starts what the machine was told to boot. The content of the disk decides between
// maintenance mode and a configured node. It returns nil if the node halts or cannot be reached.
func (n *Node) boot() (*system, error) {
	s := &system{node: n, version: n.cfg.Version, schematic: n.cfg.Schematic, args: argsOf(n.cfg.Cmdline)}
	disk := n.cfg.selectedSlot()
	if n.cfg.FromDisk {
		s.version, s.schematic, s.args = disk.Version, disk.Schematic, argsOf(disk.Cmdline+" "+n.cfg.imageArgs(disk))
	}
	var err error
	if s.act, err = behaviourOf(s.version); err != nil {
		return nil, fmt.Errorf("booting an emulated Talos node: %w", err)
	}
	s.entry, s.unproven = disk.defaultEntry(n.cfg.GRUB), disk.Unproven
	if disk.Installed() && s.args.halts() {
		n.log.Info("emulated Talos node halts: Talos is already installed to disk but booted from another media and talos.halt_if_installed kernel parameter is set",
			"address", n.cfg.Address)
		_, err := n.connect(s, nil) // the network controllers run before it halts
		return nil, err
	}
	if n.cfg.FromDisk && disk.Unproven && n.cfg.Faults.UpgradeNeverReturns {
		n.log.Info("emulated Talos node hangs in the boot of its upgrade", "address", n.cfg.Address)
		return nil, nil //nolint:nilnil // a node that hangs is neither an error nor a system
	}
	s.devices = n.cfg.Devices
	if len(s.devices) == 0 && n.cfg.Disk != nil && n.cfg.Container == nil {
		s.devices = DefaultDevices()
	}
	s.devices, s.logicalVolumes = disk.withArrays(s.devices), disk.activate()
	s.devices = slices.DeleteFunc(s.devices, func(d Device) bool { return d.Attached && !disk.Configured() })
	if n.bare != nil {
		s.mode = configured
	} else if disk.Configured() {
		s.mode = configured
		if s.config, err = s.loadConfig(disk.MachineConfig); err != nil {
			return nil, fmt.Errorf("reading the machine config on the disk of the emulated Talos node at %s: %w", n.cfg.Address, err)
		}
		if s.refusesConfig() {
			s.mode, s.config = maintenance, nil
		}
	}
	if reachable, err := n.connect(s, s.config); !reachable || err != nil {
		return nil, err
	}
	if err := s.start(n.life); err != nil {
		return nil, fmt.Errorf("starting the emulated Talos node at %s: %w", n.cfg.Address, err)
	}
	return s, nil
}

// wipe does what talos.experimental.wipe= says, on every boot with this argument, and reports
// whether it wiped. The machine then reboots before it has looked for a config or opened a port.
// Talos does the same: see the phase wipeDisks in Initialize of v1alpha1_sequencer.go, and the task
// ResetSystemDiskPartitions in v1alpha1_sequencer_tasks.go (siderolabs/talos,
// internal/app/machined/pkg/runtime/v1alpha1).
func (n *Node) wipe() (reboots bool, err error) {
	cmdline := n.cfg.Cmdline
	if n.cfg.FromDisk {
		disk := n.cfg.selectedSlot()
		cmdline = disk.Cmdline + " " + n.cfg.imageArgs(disk)
	}
	all, partitions := argsOf(cmdline).wipes()
	switch {
	case all:
		// Talos has no config yet, so it does not know of system volumes on other disks.
		err = n.destroy(WipeByArgument, func(s *DiskState) []Partition { return s.erase() })
	case len(partitions) > 0:
		act, _ := behaviourOf(n.cfg.Version) // start has checked it
		err = n.destroy(WipeByArgument, func(s *DiskState) []Partition { return s.wipeVolumes(partitions, act.dropsWiped) })
	default:
		return false, nil
	}
	n.log.Info("emulated Talos node has wiped its disk and reboots", "address", n.cfg.Address)
	return true, err
}
