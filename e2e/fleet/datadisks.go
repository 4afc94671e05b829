package fleet

import (
	"slices"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// The methods that add something give the machine the disks that it lacks, and are for Config.Adjust.

// AddFormat fills a whole disk with a format, such as "xfs" or talosnode.Bluestore.
func (m *Machine) AddFormat(disk, format string) {
	m.fill(talosnode.Partition{Filesystem: format}, disk)
}

// AddPartitions gives a disk a partition for each format.
func (m *Machine) AddPartitions(disk string, formats ...string) {
	m.AddDisk(disk)
	m.change(func(s *talosnode.DiskState) {
		for _, format := range formats {
			s.Add(talosnode.Partition{Disk: disk, Filesystem: format, Size: 16 << 30})
		}
	})
}

// AddLogicalVolume makes a volume such as "vg0/lv0" of whole disks, with a format in it, which may be "". The first is
// /dev/dm-0. It is active in each boot that finds an installation.
func (m *Machine) AddLogicalVolume(volume, format string, disks ...string) {
	m.fill(talosnode.Partition{Filesystem: talosnode.PhysicalVolume, LogicalVolume: volume, VolumeFormat: format}, disks...)
}

// AddArray makes a software RAID of whole disks, which each boot assembles. The first is /dev/md127.
func (m *Machine) AddArray(name string, disks ...string) {
	m.fill(talosnode.Partition{Filesystem: talosnode.RAIDMember, Label: name}, disks...)
}

func (m *Machine) fill(p talosnode.Partition, disks ...string) {
	for _, disk := range disks {
		m.AddDisk(disk)
		p.Disk, p.Size = disk, m.Device(disk).Size
		m.change(func(s *talosnode.DiskState) { s.Others = append(s.Others, p) })
	}
}

// AddUsedDisks gives the machine what Ceph, LVM and another system leave behind, on /dev/vdb to /dev/vdd.
func (m *Machine) AddUsedDisks() {
	m.AddFormat("/dev/vdb", talosnode.Bluestore)
	m.AddLogicalVolume("vg0/data", "xfs", "/dev/vdc")
	m.AddPartitions("/dev/vdd", "ext4", "swap")
}

// SetDiskUsers replaces the processes of pods that use the machine's disks. It may be called at any time.
func (m *Machine) SetDiskUsers(users ...talosnode.DiskUser) {
	m.change(func(s *talosnode.DiskState) { s.Users = users })
}

func (m *Machine) change(do func(*talosnode.DiskState)) {
	_ = m.Disk.Update(do) // a disk in memory does not fail
}

// Device returns the disk with this path, which has its serial, or the zero value.
func (m *Machine) Device(path string) talosnode.Device {
	if i := slices.IndexFunc(m.devices(), func(d talosnode.Device) bool { return d.Path == path }); i >= 0 {
		return m.devices()[i]
	}
	return talosnode.Device{}
}

// LeftOn returns the formats that really are on a disk, also those that Talos does not see. A partition without one has "".
func (m *Machine) LeftOn(disk string) (formats []string) {
	state := m.Disk.State()
	for _, p := range append(state.Partitions(), state.Remnants...) {
		if p.Disk == disk {
			formats = append(formats, p.Filesystem)
		}
	}
	return formats
}
