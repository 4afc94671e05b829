package talosnode

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// Partition is a partition of one of the machine's disks.
type Partition struct {
	// Disk is the path of its disk, such as "/dev/vdb".
	Disk string
	// Number counts from 1. With 0, the file system fills a disk that has no partition table.
	Number int
	// Label is the name in the partition table, such as "EPHEMERAL" or "u-archive".
	Label      string
	Filesystem string
	// UUID is new for each partition that is created.
	UUID string
	Size uint64
	// Boots means that it has the boot loader of another operating system.
	Boots bool
	// LogicalVolume is "group/volume" for a PhysicalVolume. The volume spans all partitions that name it, and
	// VolumeFormat is what is in it.
	LogicalVolume, VolumeFormat string
	// Pool is the ZFS pool that it is a member of. A configured node has imported it.
	Pool string
}

// Values of Filesystem, with the names of go-blockdevice's blkid.
const (
	PhysicalVolume = "lvm2-pv"
	Bluestore      = "bluestore"
	// RAIDMember has the name of its array as its label. Talos puts "talos:" before those that it creates.
	RAIDMember = "linux_raid_member"
)

// Device returns the path of the partition, such as "/dev/vdb2" or "/dev/nvme0n1p2".
func (p Partition) Device() string {
	switch {
	case p.Number == 0:
		return p.Disk
	case strings.TrimRight(p.Disk, "0123456789") != p.Disk:
		return p.Disk + "p" + strconv.Itoa(p.Number)
	}
	return p.Disk + strconv.Itoa(p.Number)
}

// installation are the partitions that Talos has on its disk, unless EPHEMERAL is on another one.
var installation = []Partition{
	{Number: 1, Label: constants.EFIPartitionLabel, Filesystem: "vfat", Size: 2 << 30},
	{Number: 2, Label: constants.MetaPartitionLabel, Filesystem: "talosmeta", Size: 1 << 20},
	{Number: 3, Label: constants.StatePartitionLabel, Filesystem: "xfs", Size: 100 << 20},
	{Number: 4, Label: constants.EphemeralPartitionLabel, Filesystem: "xfs", Size: 8 << 30},
}

// Partitions returns the partitions of all disks: those of the installation, and then Others.
func (s DiskState) Partitions() []Partition {
	var all []Partition
	for _, p := range installation {
		if s.Device == "" || slices.Contains(s.Dropped, p.Label) || p.Label == constants.EphemeralPartitionLabel && labelled(s.Others, p.Label) != nil {
			continue
		}
		sum := sha256.Sum256([]byte(s.Volume + p.Label))
		p.Disk, p.UUID = s.Device, fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
		if p.Label == constants.StatePartitionLabel && s.Volume != "" {
			p.UUID = s.Volume
		}
		all = append(all, p)
	}
	return append(all, s.Others...)
}

// labelled returns the first partition with this label, or nil.
func labelled(all []Partition, label string) *Partition {
	if i := slices.IndexFunc(all, func(p Partition) bool { return p.Label == label }); i >= 0 {
		return &all[i]
	}
	return nil
}

// HasOtherSystem reports whether the firmware finds another operating system on a disk.
func (s DiskState) HasOtherSystem() bool {
	return slices.ContainsFunc(s.Others, func(p Partition) bool { return p.Boots })
}

// Add creates a partition behind the others of its disk, with a UUID of its own.
func (s *DiskState) Add(p Partition) {
	p.Number, p.UUID = 1, newUUID()
	for _, other := range s.Partitions() {
		if other.Disk == p.Disk {
			p.Number = max(p.Number, other.Number+1)
		}
	}
	s.Others = append(s.Others, p)
}

// drop deletes the partitions for which gone is true, with what they hold, and returns them.
func (s *DiskState) drop(gone func(Partition) bool) (lost []Partition) {
	all := s.Partitions()
	etcd := labelled(all, constants.EtcdDataVolumeID)
	if etcd == nil {
		etcd = labelled(all, constants.EphemeralPartitionLabel)
	}
	if etcd == nil || gone(*etcd) {
		s.EtcdMember = 0
	}
	if ephemeral := labelled(all, constants.EphemeralPartitionLabel); ephemeral == nil || gone(*ephemeral) {
		s.HostFiles = nil
	}
	s.Others = slices.DeleteFunc(s.Others, gone)
	return slices.DeleteFunc(all, func(p Partition) bool { return !gone(p) })
}

// erase empties the disk with Talos and the named disks, and returns the partitions that they had.
func (s *DiskState) erase(disks ...string) (lost []Partition) {
	lost = s.drop(func(p Partition) bool { return p.Disk == s.Device || slices.Contains(disks, p.Disk) })
	*s = DiskState{Others: s.Others, Remnants: s.Remnants, EtcdMember: s.EtcdMember}
	return lost
}

// movable are the system volumes that a VolumeConfig can put on any disk. Before 1.14, this is only
// true of EPHEMERAL, in which the others are folders.
var movable = []string{
	constants.EphemeralPartitionLabel, constants.EtcdDataVolumeID, constants.KubeletDataVolumeID,
	constants.CRIContainerdVolumeID, constants.LogVolumeID,
}

// reset empties every disk with a system volume, as GetSystemDiskPaths of Talos'
// pkg/machinery/resources/block/block.go lists them.
func (s *DiskState) reset() (lost []Partition) {
	var disks []string
	for _, p := range s.Others {
		if slices.Contains(movable, p.Label) {
			disks = append(disks, p.Disk)
		}
	}
	return s.erase(disks...)
}

// Wipe is the way in which a node has destroyed partitions.
type Wipe string

// The ways.
const (
	WipeByArgument  Wipe = "kernel argument"
	WipeByReset     Wipe = "reset"
	WipeByInstaller Wipe = "installer"
	WipeByCall      Wipe = "BlockDeviceWipe"
	WipeByZeroes    Wipe = "BlockDeviceWipe with zeroes"
	WipeByRemoval   Wipe = "removal of a volume group or an array"
)

// destroy changes the disks, and tells Config.OnWipe which partitions that has cost.
func (n *Node) destroy(how Wipe, change func(*DiskState) []Partition) error {
	var lost []Partition
	if err := n.cfg.Disk.Update(func(s *DiskState) { lost = change(s) }); err != nil {
		return err
	}
	if n.cfg.OnWipe != nil {
		n.cfg.OnWipe(how, lost)
	}
	return nil
}
