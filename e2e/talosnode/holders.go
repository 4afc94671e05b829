package talosnode

import (
	"context"
	"fmt"
	"hash/crc32"
	"path"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/storage"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Paths in this file are those of siderolabs/talos v1.14.1.

// activate returns the logical volumes of a boot. Talos activates them only if it has found META
// (internal/app/machined/pkg/controllers/storage/lvm_activation.go, and observed on 1.13).
func (s DiskState) activate() (volumes []Device) {
	if labelled(s.Partitions(), constants.MetaPartitionLabel) == nil {
		return nil
	}
	for _, p := range s.Others {
		if p.LogicalVolume == "" {
			continue
		}
		i := slices.IndexFunc(volumes, func(d Device) bool { return d.logicalVolume == p.LogicalVolume })
		if i < 0 {
			i, volumes = len(volumes), append(volumes, Device{Path: fmt.Sprint("/dev/dm-", len(volumes)), logicalVolume: p.LogicalVolume})
		}
		volumes[i].members, volumes[i].Size = append(volumes[i].members, path.Base(p.Device())), volumes[i].Size+p.Size
	}
	return volumes
}

// mapping returns the name and the UUID of a logical volume in the device mapper (lvm2, dm_build_dm_name and build_dm_uuid).
func (d Device) mapping() (name, uuid string) {
	name = strings.NewReplacer("-", "--", "/", "-").Replace(d.logicalVolume)
	return name, fmt.Sprintf("LVM-%064x", crc32.ChecksumIEEE([]byte(name)))
}

// memberOf returns what is on the first member of a holder, or nil if the holder was removed.
func (s DiskState) memberOf(holder Device) *Partition {
	for _, p := range s.Others {
		if slices.Contains(holder.members, path.Base(p.Device())) && (p.Filesystem == RAIDMember || p.LogicalVolume != "") {
			return &p
		}
	}
	return nil
}

// blockDevices returns the disks, and the holders of this boot that were not removed.
func (s *system) blockDevices() []Device {
	disk := s.disk()
	return slices.DeleteFunc(slices.Concat(s.devices, s.logicalVolumes), func(d Device) bool { return d.members != nil && disk.memberOf(d) == nil })
}

// minor is a device's number in the emulated kernel, in which all have the same major number.
func minor(device string) int { return int(crc32.ChecksumIEEE([]byte(device)) >> 12) }

const major = 254

// stackTypes are published when somebody reads them, which spares every other boot the work.
var stackTypes = []resource.Type{
	block.DeviceType, block.SymlinkType, storage.LVMPhysicalVolumeStatusType, storage.LVMPhysicalVolumeSpecType, storage.MDArrayStatusType,
}

// publishStack brings the resources of one of stackTypes up to date.
func (s *system) publishStack(namespace resource.Namespace, kind resource.Type) {
	s.stacking.Lock()
	defer s.stacking.Unlock()
	wanted := slices.DeleteFunc(append(s.kernelDevices(), s.storageResources()...), func(r resource.Resource) bool { return r.Metadata().Type() != kind })
	present, err := s.resources.List(s.life, resource.NewMetadata(namespace, kind, "", resource.VersionUndefined))
	s.note(err)
	for _, old := range present.Items {
		if i := slices.IndexFunc(wanted, func(r resource.Resource) bool { return r.Metadata().ID() == old.Metadata().ID() }); i >= 0 {
			wanted = slices.Delete(wanted, i, i+1)
		} else {
			s.note(s.resources.Destroy(s.life, old.Metadata()))
		}
	}
	for _, r := range wanted {
		s.note(s.resources.Create(s.life, r))
	}
}

// kernelDevices returns what controllers/block/devices.go and symlinks.go publish.
func (s *system) kernelDevices() (all []resource.Resource) {
	add := func(device string, spec block.DeviceSpec) {
		r := block.NewDevice(block.NamespaceName, path.Base(device))
		spec.Major, spec.Minor = major, minor(device)
		*r.TypedSpec() = spec
		all = append(all, r)
	}
	for _, d := range s.blockDevices() {
		add(d.Path, block.DeviceSpec{Type: block.DeviceTypeDisk, DevicePath: d.sysfsPath(), Secondaries: d.secondaries()})
		links := block.NewSymlink(block.NamespaceName, d.name())
		links.TypedSpec().Paths = d.Symlinks
		if name, uuid := d.mapping(); name != "" {
			links.TypedSpec().Paths = []string{"/dev/disk/by-id/dm-name-" + name, "/dev/disk/by-id/dm-uuid-" + uuid}
		}
		all = append(all, links)
	}
	partitions := s.disk().Partitions()
	for i, p := range append(partitions, s.stale...) {
		if p.Number > 0 && (i < len(partitions) || !slices.Contains(partitions, p)) {
			add(p.Device(), block.DeviceSpec{Type: block.DeviceTypePartition, Parent: path.Base(p.Disk), PartitionNumber: p.Number})
		}
	}
	return all
}

// storageResources returns what lvm_scan.go, lvm_physical_volume_spec.go and md_array_reconcile.go of controllers/storage publish.
// The emulator does not create the groups of a config.
func (s *system) storageResources() (all []resource.Resource) {
	for _, p := range s.disk().Others {
		if p.LogicalVolume != "" {
			r := storage.NewLVMPhysicalVolumeStatus(storage.NamespaceName, path.Base(p.Device()))
			r.TypedSpec().Device, r.TypedSpec().VGName = p.Device(), path.Dir(p.LogicalVolume)
			all = append(all, r)
		}
	}
	cfg := s.active()
	if cfg == nil {
		return all
	}
	for _, d := range s.blockDevices() {
		for _, group := range cfg.LVMVolumeGroupConfigs() {
			if d.matches(group.PhysicalVolumeSelector()) {
				r := storage.NewLVMPhysicalVolumeSpec(storage.NamespaceName, d.name())
				r.TypedSpec().Device, r.TypedSpec().VGName = d.Path, group.Name()
				all = append(all, r)
			}
		}
		for _, array := range cfg.RAIDArrayConfigs() {
			if d.answersTo("/dev/disk/by-id/md-name-talos:" + array.Name()) {
				r := storage.NewMDArrayStatus(storage.NamespaceName, array.Name())
				for _, member := range d.members {
					r.TypedSpec().Members = append(r.TypedSpec().Members, "/dev/"+member)
				}
				all = append(all, r)
			}
		}
	}
	return all
}

type lvmService struct {
	machine.UnimplementedLVMServiceServer
	system *system
}

// VolumeGroupRemove removes a group with its volumes, on all its disks. They stay physical volumes (internal/app/lvmd/lvmd.go).
func (s *lvmService) VolumeGroupRemove(_ context.Context, req *machine.LVMServiceVolumeGroupRemoveRequest) (*emptypb.Empty, error) {
	inGroup := func(volume string) bool { return volume != "" && path.Dir(volume) == req.GetVolumeGroup() }
	if !slices.ContainsFunc(s.system.disk().Others, func(p Partition) bool { return inGroup(p.LogicalVolume) }) {
		return nil, status.Error(codes.NotFound, "not found")
	}
	if slices.ContainsFunc(s.system.blockDevices(), func(d Device) bool { return inGroup(d.logicalVolume) && s.system.isOpen(d) }) {
		return nil, status.Error(codes.FailedPrecondition, "logical volume is open")
	}
	return &emptypb.Empty{}, s.system.changeDisks(WipeByRemoval, func(d *DiskState) (lost []Partition) {
		for i, p := range d.Others {
			if inGroup(p.LogicalVolume) {
				lost = append(lost, p)
				d.leave(p, p.VolumeFormat)
				d.Others[i].LogicalVolume, d.Others[i].VolumeFormat = "", ""
			}
		}
		return lost
	})
}

type mdService struct {
	machine.UnimplementedMDServiceServer
	system *system
}

// Destroy stops an array, and clears the superblocks of all its members (internal/app/mdd/mdd.go).
func (s *mdService) Destroy(_ context.Context, req *machine.MDDestroyRequest) (*emptypb.Empty, error) {
	devices := s.system.blockDevices()
	i := slices.IndexFunc(devices, func(d Device) bool { return d.members != nil && d.logicalVolume == "" && d.answersTo(req.GetDevice()) })
	if i < 0 {
		return nil, status.Error(codes.NotFound, "not found")
	}
	array := devices[i]
	if s.system.isOpen(array) {
		return nil, status.Error(codes.FailedPrecondition, "in use")
	}
	return &emptypb.Empty{}, s.system.changeDisks(WipeByRemoval, func(d *DiskState) []Partition {
		return d.drop(func(p Partition) bool {
			return p.Disk == array.Path || slices.Contains(array.members, path.Base(p.Device()))
		})
	})
}

// isOpen reports whether anything keeps a holder from being removed.
func (s *system) isOpen(holder Device) bool {
	return s.mayWipe(holder.name()) != nil || slices.ContainsFunc(s.users(), func(u DiskUser) bool { return u.Device == holder.Path })
}

// findHolder returns the name of a device that is built on another one or on its partitions, or "".
func (s *system) findHolder(device string) string {
	within := []string{path.Base(device)}
	for _, p := range s.disk().Partitions() {
		if p.Disk == device {
			within = append(within, path.Base(p.Device()))
		}
	}
	for _, d := range s.blockDevices() {
		if slices.ContainsFunc(d.secondaries(), func(name string) bool { return slices.Contains(within, name) }) {
			return d.name()
		}
	}
	return ""
}

// poolMembers returns the partitions of imported pools. OpenZFS opens them exclusively, and links no holder (vdev_disk_open).
func (s *system) poolMembers() []Partition {
	return slices.DeleteFunc(s.disk().Others, func(p Partition) bool { return p.Pool == "" || s.mode == maintenance })
}

// poolFiles returns what the statistics of OpenZFS and the database of udev say about the imported pools.
func (s *system) poolFiles() map[string]string {
	files := map[string]string{}
	for _, p := range s.poolMembers() {
		files["/proc/spl/kstat/zfs/"+p.Pool+"/state"] = "ONLINE\n"
		files[fmt.Sprintf("/run/udev/data/b%d:%d", major, minor(p.Device()))] = "E:ID_FS_LABEL=" + p.Pool + "\nE:ID_FS_TYPE=zfs_member\n"
	}
	return files
}
