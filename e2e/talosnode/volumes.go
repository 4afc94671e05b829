package talosnode

import (
	"cmp"
	"path"
	"slices"

	"github.com/cosi-project/runtime/pkg/safe"
	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/proto"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// volume is a partition that a machine config asks for.
type volume struct {
	label, filesystem string
	place             config.VolumeProvisioningConfig
}

// systemVolumes returns the system volumes that a config has a VolumeConfig for.
func systemVolumes(cfg config.Config) (all []volume) {
	for _, label := range movable {
		if document, found := cfg.Volumes().ByName(label); found {
			all = append(all, volume{label, "xfs", document.Provisioning()})
		}
	}
	return all
}

// userVolumes returns the other partitions of a config.
func userVolumes(cfg config.Config) (all []volume) {
	for _, v := range cfg.UserVolumeConfigs() {
		if v.Type().ValueOr(block.VolumeTypePartition) == block.VolumeTypePartition {
			all = append(all, volume{constants.UserVolumePrefix + v.Name(), "xfs", v.Provisioning()})
		}
	}
	for _, v := range cfg.RawVolumeConfigs() {
		all = append(all, volume{constants.RawVolumePrefix + v.Name(), "", v.Provisioning()})
	}
	for _, v := range cfg.SwapVolumeConfigs() {
		all = append(all, volume{constants.SwapVolumePrefix + v.Name(), "swap", v.Provisioning()})
	}
	return all
}

// Provision creates the volumes of a config for a new installation. Talos looks for each by its
// label on all disks, and creates only those that it does not find. So it mounts the EPHEMERAL of
// an earlier installation again (Talos: controllers/block/internal/volumes/locate.go, and observed
// on 1.14). A volume whose selector matches no disk is left out, and every disk has room.
func (s *DiskState) Provision(devices []Device, cfg config.Config) {
	s.provide(devices, append(systemVolumes(cfg), userVolumes(cfg)...))
}

func (s *DiskState) provide(devices []Device, wanted []volume) {
	for _, v := range wanted {
		disk := s.diskFor(devices, v)
		if disk == "" || labelled(s.Others, v.label) != nil || disk == s.Device && labelled(installation, v.label) != nil {
			continue
		}
		size := cmp.Or(v.place.MaxSize().ValueOrZero(), v.place.MinSize().ValueOrZero(), 2<<30)
		s.Add(Partition{Disk: disk, Label: v.label, Filesystem: v.filesystem, Size: size})
	}
}

// diskFor returns the first disk that the volume's selector matches, or "". Without a selector, it
// is the system disk.
func (s *DiskState) diskFor(devices []Device, v volume) string {
	selector, given := v.place.DiskSelector().Get()
	if !given {
		return s.Device
	}
	for _, d := range devices {
		spec := &blockpb.DiskSpec{}
		if d.ReadOnly || d.CDROM || proto.ResourceSpecToProto(d.resource(), spec) != nil {
			continue
		}
		if matches, _ := selector.EvalBool(celenv.DiskLocator(), map[string]any{"disk": spec, "system_disk": d.Path == s.Device}); matches {
			return d.Path
		}
	}
	return ""
}

// mountVolumes creates the user's volumes that were added to the config of an installed node, and
// publishes all volumes.
func (s *system) mountVolumes(cfg config.Config) {
	if cfg != nil && len(s.disk().Dropped) > 0 {
		s.note(s.node.cfg.Disk.Update(func(d *DiskState) { d.recreate(s.devices, cfg) }))
	}
	if cfg != nil && s.disk().Installed() && len(userVolumes(cfg)) > 0 {
		s.note(s.node.cfg.Disk.Update(func(d *DiskState) { d.provide(s.devices, userVolumes(cfg)) }))
	}
	all := slices.DeleteFunc(s.disk().Partitions(), func(p Partition) bool {
		return s.mode == maintenance && slices.ContainsFunc(s.node.cfg.Devices, func(d Device) bool { return d.Attached && d.Path == p.Disk })
	})
	for _, d := range s.blockDevices() {
		modify(s, block.NewDiscoveredVolume(block.NamespaceName, d.name()), func(r *block.DiscoveredVolume) {
			*r.TypedSpec() = block.DiscoveredVolumeSpec{DevPath: d.Path, DevicePath: d.sysfsPath(), Type: block.DeviceTypeDisk, Size: d.Size, Name: s.probeFormat(d, all)}
		})
	}
	for _, p := range all {
		if p.Filesystem == RAIDMember && !s.act.removesHolders { // go-blockdevice knows it since v2.0.32
			p.Filesystem = ""
		}
		modify(s, p.discovered(), func(r *block.DiscoveredVolume) {
			spec := *p.discovered().TypedSpec()
			spec.DevicePath = r.TypedSpec().DevicePath
			*r.TypedSpec() = spec
		})
	}
	for _, label := range claimed(cfg) {
		if p := labelled(all, label); p != nil {
			modify(s, block.NewVolumeStatus(block.NamespaceName, label), func(r *block.VolumeStatus) {
				*r.TypedSpec() = block.VolumeStatusSpec{
					Phase: block.VolumePhaseReady, Type: block.VolumeTypePartition, Location: p.Device(), MountLocation: p.Device(),
					ParentLocation: p.Disk, PartitionIndex: p.Number, PartitionUUID: p.UUID, Size: p.Size,
				}
			})
		}
	}
	if cfg != nil && s.disk().Installed() {
		for _, v := range cfg.UserVolumeConfigs() {
			s.describeUserVolume(v, all)
		}

		s.failHomelessVolumes(cfg, all)
	}
}

// failHomelessVolumes publishes the volumes whose selector matches no disk, and removes those that the config no longer has.
// The boot goes on without them (Talos 1.13: controllers/block/internal/volumes/locate.go).
func (s *system) failHomelessVolumes(cfg config.Config, all []Partition) {
	const noDisk = "no disks matched selector for volume"

	var homeless []string

	for _, v := range userVolumes(cfg) {
		if labelled(all, v.label) != nil {
			continue
		}

		homeless = append(homeless, v.label)
		modify(s, block.NewVolumeStatus(block.NamespaceName, v.label), func(r *block.VolumeStatus) {
			*r.TypedSpec() = block.VolumeStatusSpec{Phase: block.VolumePhaseFailed, Type: block.VolumeTypePartition, ErrorMessage: noDisk}
		})
	}

	published, err := safe.StateListAll[*block.VolumeStatus](s.life, s.resources)
	s.note(err)

	for r := range published.All() {
		if r.TypedSpec().ErrorMessage == noDisk && !slices.Contains(homeless, r.Metadata().ID()) {
			s.note(s.resources.Destroy(s.life, r.Metadata()))
		}
	}
}

// probeFormat returns what Talos finds at the beginning of a device, or "".
func (s *system) probeFormat(d Device, all []Partition) string {
	if d.CDROM {
		return "iso9660"
	}
	if member := s.disk().memberOf(d); member != nil && d.logicalVolume != "" {
		return member.VolumeFormat
	}
	for _, p := range all {
		switch {
		case p.Device() == d.PathTo:
			return p.Filesystem
		case p.Disk == d.Path:
			return "gpt"
		}
	}
	return ""
}

// describeUserVolume publishes a directory, which has no location, and the keys of an encrypted partition, which the
// first key opens (Talos: controllers/block/internal/volumes, volumeconfig/user_volumes.go, locate.go and encrypt.go).
func (s *system) describeUserVolume(v config.UserVolumeConfig, all []Partition) {
	id := constants.UserVolumePrefix + v.Name()
	if v.Type().ValueOrZero() == block.VolumeTypeDirectory {
		modify(s, block.NewVolumeStatus(block.NamespaceName, id), func(r *block.VolumeStatus) {
			*r.TypedSpec() = block.VolumeStatusSpec{Phase: block.VolumePhaseReady, Type: block.VolumeTypeDirectory}
		})
	}
	if v.Encryption() == nil || labelled(all, id) == nil {
		return
	}
	encryption := block.EncryptionSpec{Provider: v.Encryption().Provider()}
	for _, key := range v.Encryption().Keys() {
		encryption.Keys = append(encryption.Keys, block.EncryptionKey{Slot: key.Slot(), LockToSTATE: key.LockToSTATE()})
	}
	modify(s, block.NewVolumeConfig(block.NamespaceName, id), func(r *block.VolumeConfig) { r.TypedSpec().Encryption = encryption })
	modify(s, block.NewVolumeStatus(block.NamespaceName, id), func(r *block.VolumeStatus) {
		r.TypedSpec().EncryptionProvider = encryption.Provider
		r.TypedSpec().EncryptionLockedToState = encryption.Keys[0].LockToSTATE // Talos accepts no config without a key
	})
}

// claimed returns the labels of the volumes that Talos uses. Without a config, it does not look for
// EPHEMERAL (Talos: controllers/block/internal/volumes/volumeconfig/system_volumes.go).
func claimed(cfg config.Config) []string {
	labels := []string{constants.MetaPartitionLabel, constants.StatePartitionLabel}
	if cfg == nil {
		return labels
	}
	for _, v := range append(systemVolumes(cfg), userVolumes(cfg)...) {
		labels = append(labels, v.label)
	}
	return append(labels, constants.EphemeralPartitionLabel)
}

// discovered returns the partition as Talos' controllers/block/discovery.go describes it.
func (p Partition) discovered() *block.DiscoveredVolume {
	r := block.NewDiscoveredVolume(block.NamespaceName, path.Base(p.Device()))
	*r.TypedSpec() = block.DiscoveredVolumeSpec{
		DevPath: p.Device(), Type: block.DeviceTypePartition, Parent: path.Base(p.Disk), ParentDevPath: p.Disk, Size: p.Size,
		Name: p.Filesystem, PartitionUUID: p.UUID, PartitionLabel: p.Label, PartitionIndex: uint(p.Number),
	}
	if p.Boots || p.Label == constants.EFIPartitionLabel {
		r.TypedSpec().PartitionType = "c12a7328-f81f-11d2-ba4b-00a0c93ec93b" // UEFI specification, "Defined GPT Partition Entry"
	}
	if p.Number == 0 {
		*r.TypedSpec() = block.DiscoveredVolumeSpec{DevPath: p.Disk, Type: block.DeviceTypeDisk, Size: p.Size, Name: p.Filesystem, UUID: p.UUID, Label: p.Label}
	}
	return r
}
