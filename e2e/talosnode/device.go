package talosnode

import (
	"context"
	"path"
	"strings"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/api/storage"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Device is a block device of the emulated node.
type Device struct {
	// Path is the device file, such as "/dev/sda".
	Path string
	// Size is in bytes.
	Size uint64
	// Model, Serial, WWID, UUID, Modalias and BusPath are the values in sysfs. They are empty if
	// sysfs has none.
	Model, Serial, WWID, UUID, Modalias, BusPath string
	// Transport is "sata", "nvme", "virtio", "usb" and so on.
	Transport string
	// Symlinks are other names, such as "/dev/disk/by-id/…".
	Symlinks                    []string
	Rotational, ReadOnly, CDROM bool
	// Controller is the sysfs path, below /sys/devices, of the controller of a multipath NVMe namespace.
	Controller string
	// PathTo is another device that is the same drive. Only a format on the whole disk shows through both.
	PathTo string
	// Attached means that a pod sets the device up, so that it is missing in maintenance mode. On is the device that it then
	// holds, as DRBD does.
	Attached bool
	On       string

	members       []string // the names of the devices of an array or a logical volume
	logicalVolume string   // "group/volume"
}

// DefaultDevices returns the devices of a node that has a Disk but no Devices.
func DefaultDevices() []Device {
	return []Device{{Path: "/dev/vda", Size: 20 << 30, Transport: "virtio", Modalias: "virtio:d00000002v00001AF4", BusPath: "/pci0000:00/0000:00:04.0/virtio1/"}}
}

func (d Device) name() string { return strings.TrimPrefix(d.Path, "/dev/") }

// busPath follows GetProperties of go-blockdevice. Linux puts a device without a parent below /sys/devices/virtual/block.
func (d Device) busPath() string {
	switch {
	case d.Controller != "":
		return "/virtual/nvme-subsystem"
	case d.secondaries() != nil, strings.HasPrefix(d.name(), "loop"):
		return "/virtual"
	}
	return d.BusPath
}

func (d Device) sysfsPath() string {
	parent := "block"
	if d.Controller != "" {
		parent = "nvme-subsys" + strings.TrimPrefix(path.Base(d.Controller), "nvme")
	}
	return path.Join("/sys/devices", d.busPath(), parent, d.name())
}

func (d Device) secondaries() []string {
	if d.On != "" {
		return []string{path.Base(d.On)}
	}
	return d.members
}

// answersTo reports whether the path is this device or a link to it.
func (d Device) answersTo(path string) bool {
	for _, name := range append([]string{d.Path}, d.Symlinks...) {
		if name == path {
			return true
		}
	}
	return false
}

func (d Device) resource() resource.Resource {
	r := block.NewDisk(block.NamespaceName, d.name())
	*r.TypedSpec() = block.DiskSpec{
		DevPath: d.Path, IOSize: 512, SectorSize: 512, Readonly: d.ReadOnly, CDROM: d.CDROM,
		Model: d.Model, Serial: d.Serial, WWID: d.WWID, UUID: d.UUID, Modalias: d.Modalias, BusPath: d.busPath(),
		SubSystem: "/sys/class/block", Transport: d.Transport, Rotational: d.Rotational, Symlinks: d.Symlinks,
		SecondaryDisks: d.secondaries(),
	}
	r.TypedSpec().SetSize(d.Size)
	return r
}

// message returns the device in the format of StorageService.
func (d Device) message(systemDisk string) *storage.Disk {
	kind := storage.Disk_SSD
	switch {
	case d.CDROM:
		kind = storage.Disk_CD
	case d.Rotational:
		kind = storage.Disk_HDD
	case d.Transport == "nvme":
		kind = storage.Disk_NVME
	case d.Transport == "mmc":
		kind = storage.Disk_SD
	}
	return &storage.Disk{
		Size: d.Size, Model: d.Model, DeviceName: d.Path, Serial: d.Serial, Modalias: d.Modalias, Uuid: d.UUID,
		Wwid: d.WWID, Type: kind, BusPath: d.busPath(), SystemDisk: d.Path == systemDisk, Subsystem: "/sys/class/block", Readonly: d.ReadOnly,
	}
}

// storageService answers in every version, and in maintenance mode too.
type storageService struct {
	storage.UnimplementedStorageServiceServer
	system *system
}

// Disks lists the block devices.
func (s *storageService) Disks(context.Context, *emptypb.Empty) (*storage.DisksResponse, error) {
	all := &storage.Disks{}
	for _, d := range s.system.blockDevices() {
		all.Disks = append(all.Disks, d.message(s.system.disk().Device))
	}
	return &storage.DisksResponse{Messages: []*storage.Disks{all}}, nil
}
