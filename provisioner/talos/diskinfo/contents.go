package diskinfo

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
)

// Summarize says in a few words what is on a disk, or returns "" if Talos has found nothing.
func Summarize(d talos.Disk) string {
	var parts []string
	add := func(part string) {
		if !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}
	for _, h := range d.Holders {
		add("active " + DescribeHolder(h))
	}
	for _, s := range d.Signatures {
		add(cmp.Or(s.Format, "unknown content"))
	}
	return strings.Join(parts, ", ")
}

// DescribeHolder returns, for example, "RAID array md127".
func DescribeHolder(h talos.Holder) string { return string(h.Kind) + " " + cmp.Or(h.Name, h.Device) }

// HeldError means that Talos cannot be installed on a disk before a wipe. Linux would let the installer replace the partition
// table, and then refuse to format the partitions.
type HeldError struct {
	Holder talos.Holder
	// Names are those of all disks that must be wiped together.
	Names []string
}

// Error completes a sentence about the disk.
func (e *HeldError) Error() string {
	return "is part of the active " + DescribeHolder(e.Holder) + " on " + strings.Join(e.Holder.Disks, " and ")
}

// FindHolder returns what keeps a disk busy, or nil. A holder with the device path of except does not count, nor those above it.
func FindHolder(d talos.Disk, all []talos.Disk, except string) *HeldError {
	holders := slices.Clone(d.Holders)
	for _, other := range OtherPaths(d, all) {
		holders = append(holders, other.Holders...)
	}
	for _, array := range all { // another implementation of the Talos client may only report this
		if slices.Contains(array.Members, d.DevPath) {
			holders = slices.Insert(holders, 0, talos.Holder{Kind: talos.RAIDArray, Device: array.DevPath, Name: path.Base(array.DevPath), Disks: array.Members})
		}
	}
	if len(holders) == 0 || slices.ContainsFunc(holders, func(h talos.Holder) bool { return h.Device == except }) {
		return nil
	}
	var members []string
	for _, h := range holders {
		members = append(members, h.Disks...)
	}
	return &HeldError{holders[0], UniqueNames(members, all)}
}

// MayBoot reports whether a disk has what looks like an EFI system partition or a BIOS boot partition. Talos does not report
// a boot sector.
func MayBoot(d talos.Disk) bool {
	return slices.ContainsFunc(d.Signatures, func(s talos.Signature) bool {
		return s.Format == "vfat" || strings.HasPrefix(strings.ToLower(s.Label), "bios")
	})
}
