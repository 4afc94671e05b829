package talos

// DiskUsage is a physical disk, with what is on it and what uses it. All but Disk include its partitions and its holders.
type DiskUsage struct {
	Disk Disk
	// Signatures are its partition table, its partitions and the formats that Talos recognises, sorted by device.
	Signatures []Signature
	// Holders are the active mapped devices and arrays above it. They keep it busy.
	Holders []Holder
	// Volumes are the IDs of the volumes for which Talos uses it, such as "EPHEMERAL" or "u-archive".
	Volumes []string
	// Mounts are mount points, in any mount namespace.
	Mounts []string
	// Processes have it open, such as "ceph-osd (PID 4711)". A loop device on it counts as one, because that is how the kubelet
	// keeps the block volume of a pod.
	Processes []string
}

// Signature is what Talos has found on a disk, a partition or a holder.
type Signature struct {
	// Device is, for example, "/dev/sdb", "/dev/sdb1" or "/dev/dm-0".
	Device string
	// Format is Talos' name for it, such as "gpt", "xfs", "lvm2-pv" or "bluestore". It is empty for a partition with unknown content.
	Format string
	// Label and UUID are those of the partition, or else those of the format. They may be empty.
	Label, UUID string
}

// HolderKind is the type of a Holder.
type HolderKind string

// The kinds of holders.
const (
	LogicalVolume HolderKind = "LVM volume"
	RAIDArray     HolderKind = "RAID array"
	// MappedDevice is any other device on top of a disk, such as dm-crypt, multipath, DRBD or bcache.
	MappedDevice HolderKind = "mapped device"
)

// Holder is a block device that the kernel has built on disks.
type Holder struct {
	Kind HolderKind
	// Device is, for example, "/dev/dm-0", and Name is "vg0/lv0" for a logical volume.
	Device, Name string
	// Disks are the paths of all physical disks that lose data with it, sorted. For a logical volume, they are those of its volume group.
	Disks []string
}

// Releasable reports whether a version of Talos can remove the holder without a reboot. LVMService and MDService exist since 1.14.
func (h Holder) Releasable(version string) bool {
	minor, known := minorOf(version)
	return known && minor >= 14 && (h.Kind == LogicalVolume || h.Kind == RAIDArray)
}

// WipeMethod is how a disk is wiped.
type WipeMethod string

// The methods, with the names of `talosctl wipe disk --method`.
const (
	WipeFast   WipeMethod = "fast"
	WipeZeroes WipeMethod = "zeroes"
)

// DiskSelector gets the disks as they were read over the connection of a wipe, directly before it. It returns the paths of those
// to wipe. After an error nothing is wiped, and the error of the call wraps it and ErrNotConfirmed (I14).
type DiskSelector func([]DiskUsage) ([]string, error)

// DiskWipe is an order to wipe whole disks while the node keeps running.
type DiskWipe struct {
	Select DiskSelector
	Method WipeMethod
	// Progress gets the bytes that WipeZeroes has written to a disk, every few seconds. They are 0 if the node does not report them.
	// It may be nil.
	Progress func(disk Disk, written uint64)
}

// DiskReset is an order for a reset that also wipes data disks, with WipeFast. Talos has stopped all pods and unmounted all
// volumes by then, and ignores holders.
type DiskReset struct {
	Select DiskSelector
	// System also wipes the disks of ResetDisks, or only the partitions in Labels if there are any.
	System bool
	Labels []string
	// Reboot keeps the machine on.
	Reboot bool
}
