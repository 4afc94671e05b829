package diskinfo

import (
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	byID   = "/dev/disk/by-id/"
	byPath = "/dev/disk/by-path/"
)

// HasName reports whether a value of --disk fits a disk.
func HasName(d talos.Disk, name string) bool {
	names := append([]string{d.Serial, d.WWID, d.BusPath, d.DevPath, path.Base(d.DevPath)}, d.Symlinks...)
	return name != "" && slices.Contains(names, name)
}

// UniqueName returns a value of --disk that fits only this one of a node's disks. The device path comes last, because it may be
// another disk's after a reboot.
func UniqueName(d talos.Disk, all []talos.Disk) string {
	for _, name := range []string{d.Serial, d.WWID, StablePath(d, all), d.BusPath} {
		if name != "" && !strings.ContainsAny(name, `,"`) && !isShared(name, d, all) { // the flag takes CSV
			return name
		}
	}
	return d.DevPath
}

func isShared(name string, d talos.Disk, all []talos.Disk) bool {
	return slices.ContainsFunc(all, func(other talos.Disk) bool { return other.DevPath != d.DevPath && HasName(other, name) })
}

// StablePath returns a link that means only this disk, also after a boot and a wipe, or "". If two devices claim one link, udev
// gives it to either of them, so the lists of links do not show that.
func StablePath(d talos.Disk, all []talos.Disk) string {
	prefixes := []string{byID + "wwn-", byID + "nvme-", byID + "ata-", byID + "scsi-", byID + "virtio-", byID + "mmc-", byPath}
	if isShared(d.WWID, d, all) {
		prefixes = []string{byPath}
	}
	for _, prefix := range prefixes {
		for _, link := range d.Symlinks {
			contested := prefix != byPath && isShared(d.Serial, d, all) && strings.Contains(link, d.Serial)
			if strings.HasPrefix(link, prefix) && !contested && !isShared(link, d, all) {
				return link
			}
		}
	}
	return ""
}

// IsSameDrive reports whether two devices of a node may be one drive, as with both ports of a SAS disk.
func IsSameDrive(a, b talos.Disk) bool {
	return a.DevPath == b.DevPath || a.WWID != "" && a.WWID == b.WWID && a.Serial == b.Serial && a.Size == b.Size
}

// OtherPaths returns the other devices that may be the same drive as d.
func OtherPaths(d talos.Disk, all []talos.Disk) []talos.Disk {
	return slices.DeleteFunc(slices.Clone(all), func(other talos.Disk) bool { return other.DevPath == d.DevPath || !IsSameDrive(d, other) })
}

// UniqueNames returns the names of the disks with some device paths, and of their other paths.
func UniqueNames(paths []string, all []talos.Disk) (names []string) {
	isNamed := func(d talos.Disk) bool { return slices.Contains(paths, d.DevPath) }
	for _, d := range all {
		if isNamed(d) || slices.ContainsFunc(OtherPaths(d, all), isNamed) {
			names = append(names, UniqueName(d, all))
		}
	}
	return names
}

// WipeCommand returns the command that wipes the disks with some names.
func WipeCommand(n inventory.Node, names []string, method talos.WipeMethod) string {
	command := advice.Wipe.Of(n.Cluster, n.Name).With("--disk", strings.Join(names, ","))
	if method == talos.WipeZeroes {
		command = command.With("--method", string(method))
	}
	return command.String()
}
