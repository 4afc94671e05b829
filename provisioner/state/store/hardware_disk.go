package store

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
)

// minDisk is the size in bytes below which a disk is not proposed for Talos and its images.
const minDisk = 10_000_000_000

// LikelyDisk returns the disk that has Talos already, because Talos would stay there. Next comes the only
// one of a model, which may be "". Otherwise it returns the smallest one, because servers keep their data on the
// larger ones. Protected disks, remote volumes, USB sticks, memory cards and the virtual media of BMCs are never proposed. h may be nil.
func (h *Hardware) LikelyDisk(model string) (disk Disk, found bool) {
	if h == nil {
		return disk, false
	}
	if i := slices.IndexFunc(h.Disks, func(d Disk) bool { return d.System }); i >= 0 {
		return h.Disks[i], true
	}
	if disk, found = h.OnlyDiskOf(model); found && !disk.Protected {
		return disk, true
	}
	disks := slices.DeleteFunc(slices.Clone(h.Disks), func(d Disk) bool {
		return d.Protected || d.ReadOnly || d.Size < minDisk || d.Type == "sd" || d.Transport == "usb" || d.Transport == "iscsi" || d.Attachment == "remote"
	})
	if local := slices.DeleteFunc(slices.Clone(disks), func(d Disk) bool { return d.Attachment != "local" }); len(local) > 0 {
		disks = local
	}
	if len(disks) == 0 {
		return Disk{}, false
	}
	return slices.MinFunc(disks, func(a, b Disk) int {
		return cmp.Or(cmp.Compare(a.Size, b.Size), cmp.Compare(len(a.Contents), len(b.Contents))) // of equal disks, an empty one
	}), true
}

// OnlyDiskOf returns the disk of a model, if the machine has exactly one. h may be nil.
func (h *Hardware) OnlyDiskOf(model string) (disk Disk, found bool) {
	if h == nil || model == "" {
		return disk, false
	}
	disks := slices.DeleteFunc(slices.Clone(h.Disks), func(d Disk) bool { return d.Model != model })
	if len(disks) != 1 {
		return disk, false
	}
	return disks[0], true
}

// PathOf returns the path by which the inventory names a disk. One among several gets its stable name,
// because Linux may number them differently at the next boot.
func (h *Hardware) PathOf(d Disk) string {
	if len(h.Disks) > 1 {
		return cmp.Or(d.StablePath, d.Path)
	}
	return d.Path
}

// Summary returns the path, size and model.
func (d Disk) Summary() string {
	return d.Path + " (" + strings.TrimSpace(humanize.Bytes(d.Size)+" "+d.Model) + ")"
}
