package talosnode

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/api/storage"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// BlockDeviceWipe wipes disks and partitions that nothing uses. It checks all of them first, and does not stop when the caller
// goes (Talos: internal/app/storaged/server.go).
func (s *storageService) BlockDeviceWipe(_ context.Context, req *storage.BlockDeviceWipeRequest) (*storage.BlockDeviceWipeResponse, error) {
	sys := s.system
	if sys.mode == maintenance && !sys.act.wipesInMaintenance {
		return nil, status.Error(codes.Unimplemented, "API is not implemented in maintenance mode")
	}
	for _, wanted := range req.GetDevices() {
		if err := sys.mayWipe(wanted.GetDevice()); err != nil {
			return nil, err
		}
	}
	how, busy := WipeByCall, error(nil)
	for _, wanted := range req.GetDevices() {
		busy = cmp.Or(busy, sys.raceProbe(wanted))
		if wanted.GetMethod() == storage.BlockDeviceWipeDescriptor_ZEROES {
			how = WipeByZeroes
			if err := sys.writeZeroes("/dev/" + wanted.GetDevice()); err != nil {
				return nil, err
			}
		}
	}
	err := sys.changeDisks(how, func(d *DiskState) (lost []Partition) {
		for _, wanted := range req.GetDevices() {
			for _, other := range sys.devices {
				if other.name() == wanted.GetDevice() && other.PathTo != "" {
					wanted.Device = path.Base(other.PathTo)
				}
			}
			lost = append(lost, d.wipeDevice(wanted)...)
			d.wipeLogicalVolume(sys.logicalVolumes, "/dev/"+wanted.GetDevice())
		}
		return lost
	})
	if err := cmp.Or(err, busy); err != nil {
		return nil, err
	}
	return &storage.BlockDeviceWipeResponse{Messages: []*storage.BlockDeviceWipe{{}}}, nil
}

// raceProbe applies the fault BusyPartitions. Talos has written the GPT when the kernel refuses to drop a partition.
func (s *system) raceProbe(wanted *storage.BlockDeviceWipeDescriptor) error {
	if !s.node.cfg.Faults.BusyPartitions {
		return nil
	}
	s.stacking.Lock()
	defer s.stacking.Unlock()
	device := "/dev/" + wanted.GetDevice()
	if wanted.GetDropPartition() {
		s.stale = append(s.stale, slices.DeleteFunc(s.disk().Others, func(p Partition) bool { return p.Device() != device })...)
		return status.Error(codes.Internal, "failed to write GPT table: failed to delete partition: device or resource busy")
	}
	if slices.Contains(s.unread, device) {
		s.stale = slices.DeleteFunc(s.stale, func(p Partition) bool { return p.Disk == device })
	}
	s.unread = append(s.unread, device)
	return nil
}

// mayWipe refuses a device that does not exist or is in use. O_EXCL finds a mount, but not a process that has the device open.
func (s *system) mayWipe(name string) error {
	device, devices, all := "/dev/"+name, s.blockDevices(), s.disk().Partitions()
	within := []string{device}
	for _, p := range all {
		if p.Disk == device {
			within = append(within, p.Device())
		}
	}
	if !slices.ContainsFunc(devices, func(d Device) bool { return d.Path == device }) && !slices.ContainsFunc(all, func(p Partition) bool { return p.Device() == device }) {
		return status.Errorf(codes.NotFound, "blockdevice %q not found", name)
	}
	for _, d := range devices {
		if d.Path == device && (d.ReadOnly || d.CDROM) {
			return status.Errorf(codes.FailedPrecondition, "blockdevice %q is read-only", name)
		}
	}
	if holder := s.findHolder(device); holder != "" {
		return status.Errorf(codes.FailedPrecondition, "blockdevice %q is in use by disk %q", name, holder)
	}
	for _, label := range claimed(s.active()) {
		if p := labelled(all, label); p != nil && slices.Contains(within, p.Device()) {
			return status.Errorf(codes.FailedPrecondition, "blockdevice %q is in use by volume %q", name, label)
		}
	}
	mounted := slices.ContainsFunc(s.users(), func(u DiskUser) bool { return u.MountPoint != "" && slices.Contains(within, u.Device) })
	imported := slices.ContainsFunc(s.poolMembers(), func(p Partition) bool { return slices.Contains(within, p.Device()) })
	if _, zeroing := s.zeroing.Load(device); zeroing || mounted || imported {
		return status.Errorf(codes.FailedPrecondition, "block device %q is mounted or in use", name)
	}
	return nil
}

// wipeDevice returns what a wipe has destroyed. The fast method zeroes the signature that Talos knows on the device itself, and
// its first and last MiB (Talos: WipeWithSignatures in internal/pkg/partition). The emulated disks ignore its discard.
func (s *DiskState) wipeDevice(wanted *storage.BlockDeviceWipeDescriptor) []Partition {
	device := "/dev/" + wanted.GetDevice()
	hit := func(p Partition) bool { return p.Disk == device || p.Device() == device }
	lost := s.drop(hit)
	for _, p := range lost {
		if p.Device() != device || p.Filesystem == Bluestore && p.Size > secondCephLabel {
			s.leave(p, p.Filesystem)
		}
		s.leave(p, p.VolumeFormat)
		if p.Disk != device && !wanted.GetDropPartition() {
			s.Others = append(s.Others, Partition{Disk: p.Disk, Number: p.Number, Label: p.Label, UUID: p.UUID, Size: p.Size})
		}
	}
	if wanted.GetMethod() == storage.BlockDeviceWipeDescriptor_ZEROES {
		s.Remnants = slices.DeleteFunc(s.Remnants, hit)
	}
	return lost
}

// wipeLogicalVolume removes the format in a device, if that is one of the volumes. To Talos it is a disk like any other.
func (s *DiskState) wipeLogicalVolume(volumes []Device, device string) {
	for i, p := range s.Others {
		if slices.ContainsFunc(volumes, func(d Device) bool { return d.Path == device && d.logicalVolume == p.LogicalVolume }) {
			if p.VolumeFormat == Bluestore {
				s.leave(p, Bluestore)
			}
			s.Others[i].VolumeFormat = ""
		}
	}
}

// secondCephLabel is the second of bdev_label_positions in Ceph's src/os/bluestore/BlueStore.cc.
const secondCephLabel = 1 << 30

// leave notes that a signature has stayed where a partition was.
func (s *DiskState) leave(p Partition, format string) {
	if format != "" {
		s.Remnants = append(s.Remnants, Partition{Disk: p.Disk, Number: p.Number, Filesystem: format, Size: p.Size})
	}
}

// changeDisks is destroy for a node that keeps running. Talos probes a device again when its writer closes it
// (Talos: controllers/block/devices.go and discovery.go).
func (s *system) changeDisks(how Wipe, change func(*DiskState) []Partition) error {
	s.stacking.Lock()
	defer s.stacking.Unlock()
	devices, partitions := s.blockDevices(), s.disk().Partitions()
	if err := s.node.destroy(how, change); err != nil {
		return err
	}
	for _, p := range partitions {
		if p.Number > 0 && !slices.ContainsFunc(s.disk().Partitions(), func(left Partition) bool { return left.Device() == p.Device() }) {
			s.note(s.resources.Destroy(s.life, p.discovered().Metadata()))
		}
	}
	for _, d := range devices {
		if d.members != nil && s.disk().memberOf(d) == nil {
			s.note(s.resources.Destroy(s.life, d.resource().Metadata()))
			s.note(s.resources.Destroy(s.life, block.NewDiscoveredVolume(block.NamespaceName, d.name()).Metadata()))
		}
	}
	s.mountVolumes(s.active())
	return nil
}

// writeZeroes stops half way for Config.WriteZeroes.
func (s *system) writeZeroes(device string) error {
	s.zeroing.Store(device, true)
	defer s.zeroing.Delete(device)
	var size uint64
	if i := slices.IndexFunc(s.devices, func(d Device) bool { return d.Path == device }); i >= 0 {
		size = s.devices[i].Size
	}
	s.countWritten(device, size/2)
	if write := s.node.cfg.WriteZeroes; write != nil {
		if err := write(s.life, device); err != nil {
			return status.Errorf(codes.Internal, "failed to wipe block device %q: %v", path.Base(device), err)
		}
	}
	s.countWritten(device, size-size/2)
	return s.life.Err()
}

func (s *system) countWritten(device string, bytes uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.written == nil {
		s.written = map[string]uint64{}
	}
	s.written[device] += bytes
}

// DiskStats counts only zeroes, in the sectors of /proc/diskstats.
func (s *machineService) DiskStats(context.Context, *emptypb.Empty) (*machine.DiskStatsResponse, error) {
	s.system.mu.Lock()
	defer s.system.mu.Unlock()
	stats := &machine.DiskStats{}
	for _, d := range s.system.devices {
		stats.Devices = append(stats.Devices, &machine.DiskStat{Name: d.name(), WriteSectors: s.system.written[d.Path] / 512})
	}
	return &machine.DiskStatsResponse{Messages: []*machine.DiskStats{stats}}, nil
}

// checkUserDisks is all that Talos checks of the disks of a reset. It ignores holders and volumes (Reset in
// internal/app/machined/internal/server/v1alpha1/v1alpha1_server.go).
func (s *system) checkUserDisks(req *machine.ResetRequest) error {
	devices := s.blockDevices()
	for _, device := range req.GetUserDisksToWipe() {
		switch i := slices.IndexFunc(devices, func(d Device) bool { return d.Path == device }); {
		case req.GetMode() == machine.ResetRequest_SYSTEM_DISK:
			return fmt.Errorf("reset failed: invalid input, wipe mode %s doesn't support UserDisksToWipe parameter", req.GetMode())
		case i < 0:
			return fmt.Errorf("reset user disk failed: device %s wasn't found", device)
		case devices[i].ReadOnly:
			return fmt.Errorf("reset user disk failed: device %s is readonly", device)
		case device == s.disk().Device:
			return fmt.Errorf("reset user disk failed: device %s is the system disk", device)
		}
	}
	return nil
}

// resetUserDisks wipes each disk as a whole, with the fast method (Talos: ResetUserDisks in v1alpha1_sequencer_tasks.go).
func (s *system) resetUserDisks(disks []string) error {
	if len(disks) == 0 {
		return nil
	}
	return s.node.destroy(WipeByReset, func(d *DiskState) (lost []Partition) {
		for _, device := range disks {
			lost = append(lost, d.wipeDevice(&storage.BlockDeviceWipeDescriptor{Device: path.Base(device)})...)
		}
		return lost
	})
}
