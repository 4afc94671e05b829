package fleet

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// AddVolume puts a volume on a disk in the machine's config, and gives the machine that disk if it
// lacks it. A name in capitals, such as EPHEMERAL, is a system volume, and any other is a user's.
// It is for Config.Adjust.
func (m *Machine) AddVolume(name, disk string) {
	m.AddDisk(disk)
	kind := "UserVolumeConfig"
	if name == strings.ToUpper(name) {
		kind = "VolumeConfig"
	}
	m.volumes += fmt.Sprintf(`---
apiVersion: v1alpha1
kind: %s
name: %s
provisioning:
    diskSelector:
        match: disk.dev_path == %q
    maxSize: 4GiB
`, kind, name, disk)
}

// AddDirectory puts a user volume of the type directory in the machine's config. It is for Config.Adjust.
func (m *Machine) AddDirectory(name string) {
	m.volumes += fmt.Sprintf("---\napiVersion: v1alpha1\nkind: UserVolumeConfig\nname: %s\nvolumeType: directory\n", name)
}

// AddEncryptedVolume is AddVolume for a user volume with one key for each value of lockToState.
func (m *Machine) AddEncryptedVolume(name, disk string, lockToState ...bool) {
	m.AddVolume(name, disk)
	m.volumes += "encryption:\n    provider: luks2\n    keys:\n"
	for slot, locked := range lockToState {
		m.volumes += fmt.Sprintf("        - {slot: %d, nodeID: {}, lockToState: %t}\n", slot, locked)
	}
}

// AddOtherSystem installs another operating system on a disk, and gives the machine that disk if it
// lacks it. The machine boots that system unless it has Talos, and is silent then. It is for
// Config.Adjust.
func (m *Machine) AddOtherSystem(disk string) {
	m.AddDisk(disk)
	_ = m.Disk.Update(func(s *talosnode.DiskState) { // a disk in memory does not fail
		s.Add(talosnode.Partition{Disk: disk, Label: "EFI", Filesystem: "vfat", Size: 512 << 20, Boots: true})
		s.Add(talosnode.Partition{Disk: disk, Filesystem: "ext4", Size: 16 << 30})
	})
}

// Partitions returns what really is on the machine's disks.
func (m *Machine) Partitions() []talosnode.Partition { return m.Disk.State().Partitions() }

// AddDisk gives the machine an empty disk, unless it has one with this path. It is for Config.Adjust.
func (m *Machine) AddDisk(path string) {
	m.Devices = m.devices()
	if !slices.ContainsFunc(m.Devices, func(d talosnode.Device) bool { return d.Path == path }) {
		m.Devices = append(m.Devices, talosnode.Device{
			Path: path, Size: 100 << 30, Transport: "virtio", Serial: fmt.Sprintf("DATA%04d-%d", m.index+1, len(m.Devices)),
		})
	}
}

func (m *Machine) devices() []talosnode.Device {
	if len(m.Devices) == 0 {
		return talosnode.DefaultDevices()
	}
	return m.Devices
}

// bootsDisk reports whether the firmware finds a system on a disk.
func (m *Machine) bootsDisk() bool {
	disk := m.Disk.State()
	return disk.Installed() || disk.HasOtherSystem()
}

func (m *Machine) choosesTalosDisk() bool {
	disk := m.Disk.State()
	prefersOther := m.OtherSystemFirst.Load() && disk.HasOtherSystem()
	return disk.Installed() && !prefersOther
}
