package talos

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// VolumeKind says whose a volume is.
type VolumeKind string

// The kinds of volumes.
const (
	// SystemVolume is a partition that Talos makes for itself. Its swap holds no data, and counts as
	// one too.
	SystemVolume VolumeKind = "system"
	// UserVolume is a user, raw or existing volume of a machine config, or one of machine.disks.
	// Without the config, the last two look foreign.
	UserVolume VolumeKind = "user"
	// ForeignVolume is any other partition or file system.
	ForeignVolume VolumeKind = "foreign"
)

// Volume is a partition, or a file system on a whole disk.
type Volume struct {
	// Name is that of a system volume, such as "EPHEMERAL", or the user's own without Talos' prefix.
	// A foreign volume has its label or else its file system, or else the name of its device.
	Name string
	Kind VolumeKind
	// ID is the name under which Talos uses the partition or disk, such as "u-archive". It is empty if Talos does not.
	ID string
	// Disk is, for example, "/dev/vdb", and Device "/dev/vdb2". They are equal for a whole disk.
	Disk, Device string
	// UUID is that of the partition, or else that of the file system. It may be empty.
	UUID string
	// Size in bytes.
	Size uint64
	// LockedToState means that it is encrypted, and all its keys need the salt in STATE. It is lost with STATE.
	LockedToState bool
	// Boots means that it is a partition from which firmware starts another operating system.
	Boots bool
	// Mount is where a partition of machine.disks is mounted. MountPoint also knows the other volumes.
	Mount string
}

// IsDirectory reports whether it is a directory of EPHEMERAL that workloads have filled, and not a volume of the machine config.
func (v Volume) IsDirectory() bool { return path.IsAbs(v.Name) && !strings.HasPrefix(v.Name, "/dev/") }

// MountPoint returns the path at which workloads find a user volume, or "".
func (v Volume) MountPoint() string {
	switch {
	case v.Kind != UserVolume:
		return ""
	case v.IsDirectory():
		return v.Name
	}

	return cmp.Or(v.Mount, path.Join(constants.UserVolumeMountPoint, v.Name))
}

var (
	// systemLabels are the labels by which Talos finds its volumes on any disk.
	systemLabels = []string{
		constants.MetaPartitionLabel, constants.StatePartitionLabel, constants.EphemeralPartitionLabel, constants.ImageCachePartitionLabel,
		constants.EtcdDataVolumeID, constants.CRIContainerdVolumeID, constants.KubeletDataVolumeID, constants.LogVolumeID,
	}
	// systemFormats are what Talos puts there. A partition LOG of ZFS is not one of its own.
	systemFormats = []string{"", "talosmeta", "xfs", "ext4", "luks"}
	// bootLabels are also used by other systems, so they are Talos' only on a disk with META.
	bootLabels = []string{constants.EFIPartitionLabel, constants.BIOSGrubPartitionLabel, constants.BootPartitionLabel}
	// bootTypes are the GPT types of an EFI system partition and of a BIOS boot partition.
	bootTypes = []string{"c12a7328-f81f-11d2-ba4b-00a0c93ec93b", "21686148-6449-6e6f-744e-656564454649"}
)

// Volumes returns everything on the disks of a configured node, sorted by disk and device. A user's
// directory volume has the device of EPHEMERAL. Other directories, overlays, loop devices and CDs are left out.
// Without an error, the result is not nil.
func (a Admin) Volumes(ctx context.Context, host string) ([]Volume, error) {
	var volumes []Volume
	err := a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		volumes, err = readVolumes(ctx, c, host)
		return err
	})
	return volumes, err
}

// readVolumes joins what Talos has found on the disks with what its config makes of it.
func readVolumes(ctx context.Context, c *session, host string) ([]Volume, error) {
	found, err := safe.StateListAll[*block.DiscoveredVolume](ctx, c.State())
	if err != nil {
		return nil, callError(ctx, "listing the partitions", host, err)
	}
	used, err := safe.StateListAll[*block.VolumeStatus](ctx, c.State())
	if err != nil {
		return nil, callError(ctx, "listing the volumes", host, err)
	}
	byDevice := discovered(slices.Collect(found.All()))
	for r := range used.All() {
		spec := r.TypedSpec()
		if spec.Location == "" || spec.Type != block.VolumeTypePartition && spec.Type != block.VolumeTypeDisk {
			continue
		}
		v, known := byDevice[spec.Location]
		if !known {
			v = Volume{Disk: cmp.Or(spec.ParentLocation, spec.Location), Device: spec.Location, UUID: cmp.Or(spec.PartitionUUID, spec.UUID), Size: spec.Size}
		}
		if v.Name, v.Kind = ownerOf(r.Metadata().ID()); v.Kind == ForeignVolume {
			v.Kind = UserVolume // an existing volume, or one of machine.disks
			v.Name = strings.TrimPrefix(v.Name, constants.ExistingVolumePrefix)
		}
		v.ID = r.Metadata().ID()
		if v.Kind == UserVolume && path.IsAbs(spec.MountSpec.TargetPath) {
			v.Mount = spec.MountSpec.TargetPath
		}
		v.LockedToState = v.Kind == UserVolume && lockedToState(ctx, c, r)
		byDevice[v.Device] = v
	}
	volumes := append(make([]Volume, 0, len(byDevice)), directories(slices.Collect(used.All()), byDevice)...)
	for _, v := range byDevice {
		if !isMedium(v.Disk) {
			volumes = append(volumes, v)
		}
	}
	slices.SortFunc(volumes, func(a, b Volume) int {
		return cmp.Or(cmp.Compare(a.Disk, b.Disk), cmp.Compare(len(a.Device), len(b.Device)), cmp.Compare(a.Device, b.Device), cmp.Compare(a.Name, b.Name))
	})
	return volumes, nil
}

// lockedToState reports whether no key opens a volume once STATE is gone (siderolabs/talos, SaltedHandler.GetKey).
// If the keys cannot be read, the key in use decides.
func lockedToState(ctx context.Context, c *session, status *block.VolumeStatus) bool {
	if status.TypedSpec().EncryptionProvider == block.EncryptionProviderNone {
		return false
	}
	config, err := safe.StateGetByID[*block.VolumeConfig](ctx, c.State(), status.Metadata().ID())
	if err != nil {
		return status.TypedSpec().EncryptionLockedToState
	}
	keys := config.TypedSpec().Encryption.Keys
	return len(keys) > 0 && !slices.ContainsFunc(keys, func(k block.EncryptionKey) bool { return !k.LockToSTATE })
}

// directories returns the user volumes of the type directory, which are stored in EPHEMERAL.
func directories(used []*block.VolumeStatus, byDevice map[string]Volume) (volumes []Volume) {
	i := slices.IndexFunc(used, func(r *block.VolumeStatus) bool { return r.Metadata().ID() == constants.EphemeralPartitionLabel })
	if i < 0 {
		return nil
	}
	ephemeral := byDevice[used[i].TypedSpec().Location]
	for _, r := range used {
		if name, kind := ownerOf(r.Metadata().ID()); kind == UserVolume && r.TypedSpec().Type == block.VolumeTypeDirectory {
			volumes = append(volumes, Volume{Name: name, Kind: kind, Disk: ephemeral.Disk, Device: ephemeral.Device})
		}
	}
	return volumes
}

// isMedium recognises devices whose content is not stored in the machine.
func isMedium(device string) bool {
	return strings.HasPrefix(device, "/dev/sr") || strings.HasPrefix(device, "/dev/loop")
}

// discovered returns the volumes by their devices, as far as the disks themselves tell.
func discovered(found []*block.DiscoveredVolume) map[string]Volume {
	withTalos := map[string]bool{}
	for _, r := range found {
		if r.TypedSpec().PartitionLabel == constants.MetaPartitionLabel {
			withTalos[r.TypedSpec().ParentDevPath] = true
		}
	}
	volumes := map[string]Volume{}
	for _, r := range found {
		spec := r.TypedSpec()
		// What is in a mapped device, such as an encrypted partition, is listed by the device below it.
		if spec.ParentDevPath == "" && (slices.Contains([]string{"", "gpt", "iso9660"}, spec.Name) || strings.HasPrefix(spec.DevicePath, "/sys/devices/virtual/block/")) {
			continue
		}
		v := Volume{Disk: cmp.Or(spec.ParentDevPath, spec.DevPath), Device: spec.DevPath, UUID: cmp.Or(spec.PartitionUUID, spec.UUID), Size: spec.Size}
		v.Name, v.Kind = ownerOf(spec.PartitionLabel)
		switch {
		case slices.Contains(bootLabels, v.Name) && withTalos[v.Disk] && v.Kind == ForeignVolume:
			v.Kind = SystemVolume
		case v.Kind == SystemVolume && spec.Name != "swap" && !slices.Contains(systemFormats, spec.Name):
			v.Kind = ForeignVolume
		}
		v.Boots = v.Kind == ForeignVolume && slices.Contains(bootTypes, strings.ToLower(spec.PartitionType))
		v.Name = cmp.Or(v.Name, spec.Label, spec.Name, r.Metadata().ID())
		volumes[v.Device] = v
	}
	return volumes
}

// ownerOf interprets the label of a partition, which is also the ID of its volume in Talos.
func ownerOf(label string) (name string, kind VolumeKind) {
	if slices.Contains(systemLabels, label) || strings.HasPrefix(label, constants.SwapVolumePrefix) {
		return label, SystemVolume
	}
	for _, prefix := range []string{constants.UserVolumePrefix, constants.RawVolumePrefix} {
		if name, found := strings.CutPrefix(label, prefix); found {
			return name, UserVolume
		}
	}
	return label, ForeignVolume
}
