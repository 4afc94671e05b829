// Package diskinfo interprets the disks that a node reports: where each one is, what is on it, and which name means only this
// one. Whatever proposes, shows, installs on or wipes a disk asks here.
package diskinfo

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
)

// Attachment says whether a disk is a drive of the machine. The values are part of stable JSON.
type Attachment string

// The attachments. An Unknown disk is only wiped by name, and a Remote one never.
const (
	Local   Attachment = "local"
	Remote  Attachment = "remote"
	Unknown Attachment = "unknown"
)

// The transports are those of getTransport in siderolabs/go-blockdevice, which gives the name of the driver for a RAID
// controller. One that is in neither list is Unknown.
var (
	remoteTransports = []string{"iscsi", "fc", "ibmvfc", "ib_srp"}
	localTransports  = []string{
		"nvme", "sata", "ata", "sas", "spi", "virtio", "xenblk",
		"megaraid_sas", "mpt2sas", "mpt3sas", "mpi3mr", "hpsa", "smartpqi", "aacraid", "arcmsr", "vmw_pvscsi", "storvsc_host",
	}
)

// Classify returns the attachment of a disk. Unless it is Local, the reason completes a sentence about the disk.
func Classify(d talos.Disk) (_ Attachment, reason string) {
	const shared = ", so other machines may use it"
	switch {
	case slices.Contains(remoteTransports, d.Transport):
		return Remote, "is a remote volume (" + d.Transport + ")" + shared
	case strings.Contains(d.BusPath+d.Controller, "/nvme-fabrics"):
		return Remote, "is a remote volume (NVMe over Fabrics)" + shared
	case strings.HasPrefix(d.BusPath, "/rbd"):
		return Remote, "is a remote volume (Ceph RBD)" + shared
	case d.Transport == "usb":
		return Unknown, "is attached by USB, and may be virtual media of the BMC"
	case d.Transport == "mmc", IsFirmwareFlash(d):
		return Unknown, "is flash memory, and may hold the firmware or the boot loader"
	case strings.HasPrefix(d.BusPath, "/virtual") && d.Controller == "" && !slices.ContainsFunc(d.Symlinks, isSlotLink):
		return Unknown, "has no known controller in this machine"
	case slices.Contains(localTransports, d.Transport):
		return Local, ""
	}
	return Unknown, fmt.Sprintf("has the transport %q, which is not known to be local", d.Transport)
}

// NeedsInitiator reports whether software on the node attaches a disk. A Fibre Channel adapter finds its volumes by itself.
func NeedsInitiator(d talos.Disk) bool {
	attachment, _ := Classify(d)
	return attachment == Remote && !strings.HasSuffix(d.Transport, "fc")
}

// IsFirmwareFlash reports whether a disk is the raw flash of the board, which is too small for Talos.
func IsFirmwareFlash(d talos.Disk) bool { return strings.Contains(d.BusPath, "/mtd") }

// isSlotLink reports whether udev has named a link after a controller on the board. It also finds that of a multipath NVMe
// namespace (systemd, find_real_nvme_parent).
func isSlotLink(link string) bool {
	return strings.HasPrefix(link, byPath+"pci-") || strings.HasPrefix(link, byPath+"platform-")
}
