package fleet

import (
	"cmp"
	"fmt"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// usedServers give a machine the devices and the faults of a server that has had a life before. Talos belongs on the first device.
var usedServers = []func(*Machine){
	(*Machine).addHardwareRAID, (*Machine).addMultipathNVMe, (*Machine).addSecondDHCPNetwork, (*Machine).addForeignMirror,
	(*Machine).addMultipathSAS, (*Machine).addClusterStorage, (*Machine).addZFSPool, (*Machine).addFlash, (*Machine).addDuplicateSerials,
}

// MakeUsed makes the machine one of nine kinds of used servers, by its number. It is for Config.Adjust.
func (m *Machine) MakeUsed() {
	usedServers[m.index%len(usedServers)](m)
	m.installDisk = cmp.Or(m.installDisk, m.Devices[0].Path)
	m.Devices = append(m.Devices, talosnode.Device{Path: "/dev/loop0", Size: 75e6, ReadOnly: true})
}

func (m *Machine) inventID(number int) string {
	return fmt.Sprintf("5000c500%04x%04x", m.index+1, number)
}

func (m *Machine) bootSSD() talosnode.Device {
	return scsiDisk("sda", "sata", "SSDSC2KB480G8", m.inventID(0), 480e9)
}

// addHardwareRAID follows siderolabs/talos#10292. Its BMC has a writable image and a CD.
func (m *Machine) addHardwareRAID() {
	m.Devices = []talosnode.Device{
		scsiDisk("sda", "megaraid_sas", "PERC H740P Adp", m.inventID(0), 480e9),
		scsiDisk("sdb", "megaraid_sas", "PERC H740P Adp", m.inventID(1), 12e12),
		USBDisk("sdc", "Virtual Floppy", 16e9),
		{Path: "/dev/sr0", Size: 300e6, Transport: "usb", Model: "Virtual CD", CDROM: true},
	}
	m.AddPartitions("/dev/sda", "vfat", "ext4")
	m.AddLogicalVolume("vg0/data", "xfs", "/dev/sdb")
	m.AddFormat("/dev/sdc", "vfat")
}

func (m *Machine) addMultipathNVMe() {
	m.Devices = []talosnode.Device{
		MultipathNVMe(0, "HPE NS204i-p Gen10+ Boot Controller", fmt.Sprint("PWWVF", m.index+1), m.inventID(0), 480e9),
		MultipathNVMe(1, "Dell Express Flash PM1725b 3.2TB SFF", fmt.Sprint("S5CWNA", m.index+1), m.inventID(1), 3200e9),
	}
	m.AddFormat("/dev/nvme1n1", talosnode.Bluestore)
}

// addSecondDHCPNetwork gives it two default routes with one metric, of which Linux refuses the second (siderolabs/talos#7162
// and #8558). The emulated failure lasts whatever the machine config says.
func (m *Machine) addSecondDHCPNetwork() {
	const vlan = 250
	m.Devices = []talosnode.Device{m.bootSSD()}
	m.SetCards(Card{Name: "eth0"}, Card{Name: "eth1", Native: vlan, DHCP: true})
	m.Faults.Controller = "network.RouteSpecController"
	m.Faults.ControllerError = fmt.Sprintf("1 error occurred:\n\t* error adding route: netlink receive: file exists, message {Family:2 DstLength:0 SrcLength:0 "+
		"Tos:0 Table:0 Protocol:3 Scope:0 Type:1 Flags:0 Attributes:{Dst:<nil> Src:<nil> Gateway:%s OutIface:3 Priority:1024 Table:254}}\n\n", m.fleet.Gateway(vlan).Addr())
}

// addForeignMirror follows siderolabs/omni-infra-provider-bare-metal#138.
func (m *Machine) addForeignMirror() {
	m.Devices = []talosnode.Device{
		m.bootSSD(), scsiDisk("sdb", "sata", "SSDSC2KB480G8", m.inventID(1), 480e9), scsiDisk("sdc", "sata", "ST4000NM0035", m.inventID(2), 4e12),
	}
	m.AddArray("rescue:0", "/dev/sda", "/dev/sdb")
	if m.fleet.config.Installed {
		m.installDisk = "/dev/sdc"
	}
}

// addMultipathSAS has two paths to each of two drives, and no multipathd (siderolabs/talos#14150). udev gives their common link to one.
func (m *Machine) addMultipathSAS() {
	m.Devices = []talosnode.Device{
		scsiDisk("sda", "sas", "AL15SEB060N", m.inventID(0), 600e9), scsiDisk("sdb", "sas", "ST8000NM0075", m.inventID(1), 8e12),
	}
	for i, name := range []string{"sdc", "sdd"} {
		first := m.Devices[i]
		second := scsiDisk(name, "sas", first.Model, "", first.Size)
		second.WWID, second.PathTo = first.WWID, first.Path
		m.Devices = append(m.Devices, second)
	}
	m.AddFormat("/dev/sdb", "xfs")
}

// addClusterStorage has volumes of Longhorn (siderolabs/talos#10315) and of NVMe over TCP, and one of LINSTOR on a local disk.
func (m *Machine) addClusterStorage() {
	m.Devices = []talosnode.Device{
		m.bootSSD(), scsiDisk("sdb", "sata", "ST4000NM0035", m.inventID(1), 4e12),
		{Path: "/dev/sdc", Size: 11e9, Transport: "iscsi", Model: "VIRTUAL-DISK", WWID: "naa." + m.inventID(2), BusPath: "/platform/host2/session1/target2:0:0/2:0:0:1", Attached: true},
		{Path: "/dev/nvme0n1", Size: 20e9, Transport: "nvme", Model: "Linux", Serial: m.inventID(3), Controller: "/virtual/nvme-fabrics/ctl/nvme0", Attached: true},
		{Path: "/dev/drbd1000", Size: 100e9, On: "/dev/dm-0", Attached: true},
	}
	m.AddLogicalVolume("linstor/pvc_00000", "", "/dev/sdb")
	m.AddFormat("/dev/sdc", "ext4")
	m.AddFormat("/dev/nvme0n1", "xfs")
	m.SetDiskUsers(talosnode.DiskUser{Command: "postgres", Device: "/dev/drbd1000", MountPoint: "/var/lib/postgresql"})
}

// addZFSPool has the partitions of OpenZFS' zpool_label_disk, and a worn SSD that has made itself read-only.
func (m *Machine) addZFSPool() {
	worn := scsiDisk("sdc", "sata", "SSDSC2KB960G8", m.inventID(2), 960e9)
	worn.ReadOnly = true
	m.Devices = []talosnode.Device{
		m.bootSSD(), scsiDisk("sdb", "sata", "ST4000NM0035", m.inventID(1), 4e12), worn, {Path: "/dev/zd0", Size: 50e9, BusPath: "/virtual", Attached: true},
	}
	m.change(func(s *talosnode.DiskState) {
		s.Add(talosnode.Partition{Disk: "/dev/sdb", Label: "zfs-" + m.inventID(1), Filesystem: "zfs", Pool: "tank", Size: 3999e9})
		s.Add(talosnode.Partition{Disk: "/dev/sdb", Size: 8 << 20})
	})
	m.AddFormat("/dev/sdc", "ext4")
}

// addFlash has the disks of an arm64 board (schneid-l/talos-orangepi5#5), and a sysctl that its kernel lacks (siderolabs/talos#9622).
func (m *Machine) addFlash() {
	const card = "/platform/fe2e0000.mmc/mmc_host/mmc0/mmc0:0001"
	m.Devices = []talosnode.Device{
		nvmeDisk(0, "KINGSTON SNV2S500G", fmt.Sprint("50026B", m.index+1), m.inventID(0), 500e9),
		{Path: "/dev/mmcblk0", Size: 31e9, Transport: "mmc", Serial: "0x1f2e3d4c", BusPath: card},
		{Path: "/dev/mmcblk0boot0", Size: 4 << 20, Transport: "mmc", BusPath: card + "/block", ReadOnly: true},
		{Path: "/dev/mtdblock0", Size: 16 << 20, BusPath: "/platform/fe2b0000.spi/spi_master/spi5/spi5.0/mtd"},
	}
	m.AddPartitions("/dev/mmcblk0", "ext4")
	m.AddFormat("/dev/mtdblock0", "")
	m.Faults.Controller = "runtime.KernelParamSpecController"
	m.Faults.ControllerError = "1 error occurred:\n\t* open /proc/sys/net/core/bpf_jit_harden: no such file or directory\n\n"
}

// addDuplicateSerials has two drives with one serial, two with one serial and no WWID, and one with neither.
func (m *Machine) addDuplicateSerials() {
	m.Devices = []talosnode.Device{
		m.bootSSD(), nvmeDisk(0, "SSD 1TB", "0000000001", m.inventID(1), 1e12), nvmeDisk(1, "SSD 1TB", "0000000001", m.inventID(2), 1e12),
		scsiDisk("sdb", "ata", "SSD 960GB", "", 960e9), scsiDisk("sdc", "ata", "SSD 960GB", "", 960e9), scsiDisk("sdd", "megaraid_sas", "MR9260-8i", "", 2e12),
	}
	m.Devices[3].Serial, m.Devices[4].Serial = "AA000000", "AA000000"
	for _, d := range m.Devices[1:] {
		m.AddFormat(d.Path, "xfs")
	}
}
