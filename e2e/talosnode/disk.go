package talosnode

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// DiskState is the content of a node's disks. It can be marshalled to JSON. It contains the
// secrets of the machine config.
type DiskState struct {
	// Device is the path of the disk that Talos is installed on. It is "" if Talos is not
	// installed.
	Device string
	// Volume identifies the partition STATE. Each installation creates a new one.
	Volume string
	// InstalledOn is the UUID of the board that the installation has first run on, if it has moved since.
	InstalledOn string
	// Version and Schematic belong to the installed system that boots next.
	Version, Schematic string
	// PreviousVersion and PreviousSchematic belong to the other boot slot after an upgrade.
	// Otherwise they are empty.
	PreviousVersion, PreviousSchematic string
	// Entry and PreviousEntry name the two slots: a UKI for systemd-boot, or a label for GRUB. An
	// empty name is the one that a first installation has.
	Entry, PreviousEntry string
	// Unproven means that an upgrade wrote the installed system and that it has not run yet.
	Unproven bool
	// Cmdline is the kernel command line of the installed system.
	Cmdline string
	// WithoutImageArgs means that GRUB boots the installed system with Cmdline alone, and not with the arguments of its image.
	WithoutImageArgs bool
	// MachineConfig is the config in the partition STATE. If it is empty, the node is not
	// configured.
	MachineConfig []byte
	// EtcdMember is the ID of the member whose data is in the partition ETCD or EPHEMERAL, or 0.
	EtcdMember uint64
	// LacksImages means that a new installation has not pulled the images of etcd and the kubelet yet.
	LacksImages bool
	// HostFiles are the paths of files that workloads or machine.files have written to EPHEMERAL.
	HostFiles []string
	// Meta holds the values of the partition META by tag.
	Meta map[uint8]string
	// Others are the partitions that not every installation has on Device: volumes of the machine
	// config, and what other systems have left. They may be on any disk.
	Others []Partition
	// Dropped are the labels of the partitions that a reset has deleted. The next boot with a config creates them.
	Dropped []string
	// Remnants are signatures that a wipe of a data disk has left, and that Talos does not see: the later copies of Ceph's label,
	// and what was inside a partition or a logical volume.
	Remnants []Partition
	// Users run whenever the node is configured, until the system disk is wiped. A drain does not end them.
	Users []DiskUser
}

// Installed reports whether Talos is on the disk.
func (s DiskState) Installed() bool { return s.Version != "" }

// Configured reports whether a machine config is on the disk.
func (s DiskState) Configured() bool { return len(s.MachineConfig) > 0 }

func (s DiskState) clone() DiskState {
	s.MachineConfig, s.HostFiles = bytes.Clone(s.MachineConfig), slices.Clone(s.HostFiles)
	s.Meta, s.Others, s.Dropped = maps.Clone(s.Meta), slices.Clone(s.Others), slices.Clone(s.Dropped)
	s.Remnants, s.Users = slices.Clone(s.Remnants), slices.Clone(s.Users)
	return s
}

// Disk is the storage of a machine. It survives a power cut and is passed from one Node to the
// next. The zero Disk is empty. It is safe for concurrent use.
type Disk struct {
	mu    sync.Mutex
	state DiskState
	save  func(DiskState) error
}

// NewDisk returns a disk with the given content. If save is not nil, it is called with the complete
// new content before every change, and may refuse the change. This is how a disk is stored on a
// real block device.
func NewDisk(content DiskState, save func(DiskState) error) *Disk {
	return &Disk{state: content.clone(), save: save}
}

// State returns a copy of the disk's content. A nil Disk is empty.
func (d *Disk) State() DiskState {
	if d == nil {
		return DiskState{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state.clone()
}

// Wipe empties all disks.
func (d *Disk) Wipe() error {
	return d.Update(func(s *DiskState) { *s = DiskState{} })
}

// Update changes the content atomically: a power cut leaves either the old or the new content. It
// does nothing on a nil Disk.
func (d *Disk) Update(change func(*DiskState)) error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.state.clone()
	change(&next)
	if d.save != nil {
		if err := d.save(next.clone()); err != nil {
			return fmt.Errorf("writing the emulated system disk (is its block device writable?): %w", err)
		}
	}
	d.state = next
	return nil
}
