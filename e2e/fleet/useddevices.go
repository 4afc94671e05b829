package fleet

import (
	"fmt"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// These functions return devices as Talos lists them: see GetProperties and getTransport in siderolabs/go-blockdevice, and
// systemd's 60-persistent-storage.rules for the links. All serials and WWIDs are invented.

// scsiDisk has no serial, because sysfs has none for a SCSI device (siderolabs/talos#10353 and #12073).
func scsiDisk(name, transport, model, wwn string, size uint64) talosnode.Device {
	slot := int(name[len(name)-1] - 'a')
	d := talosnode.Device{
		Path: "/dev/" + name, Size: size, Transport: transport, Model: model, Modalias: "scsi:t-0x00", Rotational: size >= 2e12,
		BusPath:  fmt.Sprintf("/pci0000:00/0000:00:17.0/host0/target0:0:%d/0:0:%[1]d:0", slot),
		Symlinks: []string{fmt.Sprintf("/dev/disk/by-path/pci-0000:00:17.0-scsi-0:0:%d:0", slot)},
	}
	if wwn != "" {
		d.WWID = "naa." + wwn
		d.Symlinks = append(d.Symlinks, "/dev/disk/by-id/wwn-0x"+wwn)
	}
	return d
}

// nvmeDisk is a drive with one controller (siderolabs/talos#10210).
func nvmeDisk(number int, model, serial, eui string, size uint64) talosnode.Device {
	slot := fmt.Sprintf("0000:%02x:00.0", 0x41+number)
	return talosnode.Device{
		Path: fmt.Sprintf("/dev/nvme%dn1", number), Size: size, Transport: "nvme", Model: model, Serial: serial, WWID: "eui." + eui,
		BusPath:  "/pci0000:40/" + slot + "/nvme",
		Symlinks: []string{"/dev/disk/by-id/nvme-eui." + eui, "/dev/disk/by-path/pci-" + slot + "-nvme-1"},
	}
}

// MultipathNVMe returns a local drive that can have several controllers (siderolabs/talos#8415 and #11565).
func MultipathNVMe(number int, model, serial, eui string, size uint64) talosnode.Device {
	d := nvmeDisk(number, model, serial, eui, size)
	d.Controller = fmt.Sprint(d.BusPath, "/nvme", number)
	return d
}

// USBDisk returns a stick, or the virtual media of a BMC.
func USBDisk(name, model string, size uint64) talosnode.Device {
	port := int(name[len(name)-1]-'a') + 1
	return talosnode.Device{
		Path: "/dev/" + name, Size: size, Transport: "usb", Model: model, Modalias: "scsi:t-0x00",
		BusPath:  fmt.Sprintf("/pci0000:00/0000:00:14.0/usb1/1-%d/1-%[1]d:1.0/host1%[1]d/target1%[1]d:0:0/1%[1]d:0:0:0", port),
		Symlinks: []string{fmt.Sprintf("/dev/disk/by-path/pci-0000:00:14.0-usb-0:%d:1.0-scsi-0:0:0:0", port)},
	}
}
