package canonical

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	documents "github.com/siderolabs/talos/pkg/machinery/config/types/block"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/talos-provision/provision/internal/input"
)

// volumes keeps machine.disks apart from the documents, because those mount with other options, and an
// ExistingVolumeConfig creates nothing. Mounts tells whether the data stays at its path.
func (b *builder) volumes() {
	if disks := b.legacy.MachineConfig.MachineDisks; len(disks) > 0 { //nolint:staticcheck // the legacy form
		b.keep("machine.disks", encode(disks))
	}
	b.convert(documents.ExistingVolumeConfigKind)
	for _, d := range b.documents {
		if v, exists := d.typed.(config.ExistingVolumeConfig); exists {
			match := nodeOf(b.hw.volumeMatch(v.VolumeDiscovery().VolumeSelector()))
			b.form = append(b.form, Document{d.kind, d.name, with(d.normalized(), []string{"discovery", "volumeSelector", "match"}, match), d})
		}
	}
}

// volumeMatch returns the same text for selectors that select the same volume.
func (hw Hardware) volumeMatch(selector cel.Expression) string {
	if device := onlyDevice(hw.volumes(selector)); device != "" {
		return fmt.Sprintf("volume.dev_path == %q", device)
	}
	return joinConditions(conditions(selector.String(), celenv.VolumeLocator()))
}

// volumes returns the volumes that a selector matches (block/internal/volumes/locate.go).
func (hw Hardware) volumes(selector cel.Expression) []*blockpb.DiscoveredVolumeSpec {
	found, _ := matching(selector, celenv.VolumeLocator(), hw.Volumes, func(v *blockpb.DiscoveredVolumeSpec) map[string]any { // on an error, Talos locates none
		return map[string]any{"volume": v, "disk": hw.diskAt(cmp.Or(v.GetParentDevPath(), v.GetDevPath()))}
	})
	return found
}

// diskAt returns the disk with a device path or a symlink. It is empty if there is none.
func (hw Hardware) diskAt(name string) *blockpb.DiskSpec {
	for _, d := range hw.Disks {
		if d.GetDevPath() == name || slices.Contains(d.GetSymlinks(), name) {
			return d
		}
	}
	return &blockpb.DiskSpec{}
}

// onlyDevice returns "" for several volumes, because Talos takes the first, and their order may change with each boot.
func onlyDevice(found []*blockpb.DiscoveredVolumeSpec) string {
	if len(found) != 1 {
		return ""
	}
	return found[0].GetDevPath()
}

// deviceWith returns the only volume that fits, if it has the filesystem. Talos does not mount one with another.
func (hw Hardware) deviceWith(filesystem block.FilesystemType, fits func(*blockpb.DiscoveredVolumeSpec) bool) string {
	found := slices.DeleteFunc(slices.Clone(hw.Volumes), func(v *blockpb.DiscoveredVolumeSpec) bool { return !fits(v) })
	if len(found) == 1 && found[0].GetName() != filesystem.String() {
		return ""
	}
	return onlyDevice(found)
}

// Mount is a volume that a config mounts.
type Mount struct {
	Path string
	// Kind and Name are those of the document. A partition of machine.disks has the kind Legacy, and Talos' ID as its name.
	Kind, Name string
	// Device is the partition or disk with the filesystem. It is empty if that is unknown, or if the volume is encrypted.
	Device string
}

// Mounts returns the volumes that a config mounts for workloads, by block/user_disk_config.go and volumeconfig/user_volumes.go.
func Mounts(data []byte, hw Hardware) (mounts []Mount, err error) {
	defer func() {
		if recover() != nil { // as in Of
			mounts, err = nil, errIncomplete
		}
	}()
	b, err := newBuilder(slices.Collect(input.Documents(data)), hw)
	if err != nil {
		return nil, err
	}
	for _, disk := range b.cfg.Machine().Disks() {
		parent := hw.diskAt(path.Clean(disk.Device())).GetDevPath()
		number := uint64(0)
		for _, partition := range disk.Partitions() {
			number++
			device := hw.deviceWith(block.FilesystemTypeXFS, func(v *blockpb.DiscoveredVolumeSpec) bool {
				return parent != "" && v.GetParentDevPath() == parent && v.GetPartitionIndex() == number
			})
			mounts = append(mounts, Mount{path.Clean(partition.MountPoint()), Legacy, fmt.Sprintf("%s-%d", disk.Device(), number), device})
		}
	}
	add := func(kind, name, device string) {
		mounts = append(mounts, Mount{path.Join(constants.UserVolumeMountPoint, name), kind, name, device})
	}
	for _, v := range b.cfg.UserVolumeConfigs() {
		add(documents.UserVolumeConfigKind, v.Name(), hw.userDevice(v))
	}
	for _, v := range b.cfg.ExistingVolumeConfigs() {
		add(documents.ExistingVolumeConfigKind, v.Name(), onlyDevice(hw.volumes(v.VolumeDiscovery().VolumeSelector())))
	}
	return mounts, nil
}

func (hw Hardware) userDevice(v config.UserVolumeConfig) string {
	switch kind := v.Type().ValueOr(block.VolumeTypePartition); {
	case v.Encryption() != nil:
	case kind == block.VolumeTypePartition:
		return hw.deviceWith(v.Filesystem().Type(), func(d *blockpb.DiscoveredVolumeSpec) bool {
			return d.GetPartitionLabel() == constants.UserVolumePrefix+v.Name()
		})
	case kind == block.VolumeTypeDisk:
		disks := hw.disks(v.Provisioning().DiskSelector().ValueOrZero())
		return hw.deviceWith(v.Filesystem().Type(), func(d *blockpb.DiscoveredVolumeSpec) bool {
			return len(disks) == 1 && d.GetDevPath() == disks[0].GetDevPath()
		})
	}
	return ""
}
