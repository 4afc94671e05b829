package taloslab

import (
	"sync/atomic"

	cosi "github.com/cosi-project/runtime/api/v1alpha1"
	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/protobuf"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	smbios "github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// Disk is the one disk of a machine.
const Disk = "/dev/sda"

// hardware is what a container lacks, for one boot of a machine.
type hardware struct {
	redfishtest.Hardware
	// fromDisk is false for a network boot, which has no system disk.
	fromDisk bool
	// config returns the machine config on the disk.
	config func() []byte
	// setNextBoot makes the disk boot another version.
	setNextBoot func(version string) error
	// These say what the machine does when Talos has ended.
	reboot, wipe, wipeEphemeral, installed atomic.Bool
}

// amendments are all calls whose answers or effects the proxy changes. docs/contributing/coverage.md lists them.
var amendments = map[string]func(*relay, *exchange) error{
	cosi.State_Get_FullMethodName:                            (*relay).get,
	cosi.State_List_FullMethodName:                           (*relay).list,
	machine.MachineService_Version_FullMethodName:            (*relay).version,
	machine.MachineService_ApplyConfiguration_FullMethodName: (*relay).applyConfiguration,
	machine.MachineService_Reboot_FullMethodName:             (*relay).reboot,
	machine.MachineService_Shutdown_FullMethodName:           (*relay).shutdown,
	machine.MachineService_Reset_FullMethodName:              (*relay).reset,
	machine.LifecycleService_Upgrade_FullMethodName:          (*relay).upgrade,
}

// resources returns those that Talos makes from SMBIOS and the block devices.
func (h *hardware) resources() []resource.Resource {
	system := smbios.NewSystemInformation(smbios.SystemInformationID)
	*system.TypedSpec() = smbios.SystemInformationSpec{Manufacturer: "Emulated", ProductName: h.Model, SerialNumber: h.Serial, UUID: h.UUID}
	disk := block.NewDisk(block.NamespaceName, "sda")
	*disk.TypedSpec() = block.DiskSpec{DevPath: Disk, Model: "Lab", Serial: h.BoardSerial + "-0", Transport: "sata", SectorSize: 512}
	disk.TypedSpec().SetSize(480e9)
	if !h.fromDisk {
		return []resource.Resource{system, disk}
	}
	systemDisk := block.NewSystemDisk(block.NamespaceName, block.SystemDiskID)
	*systemDisk.TypedSpec() = block.SystemDiskSpec{DiskID: "sda", DevPath: Disk}
	ephemeral := block.NewDiscoveredVolume(block.NamespaceName, "sda4")
	*ephemeral.TypedSpec() = block.DiscoveredVolumeSpec{DevPath: Disk + "4", ParentDevPath: Disk, Name: "xfs", PartitionLabel: constants.EphemeralPartitionLabel}
	return []resource.Resource{system, disk, systemDisk, ephemeral}
}

func (r *relay) get(e *exchange) error {
	var request cosi.GetRequest
	if err := proto.Unmarshal(e.request, &request); err != nil {
		return err
	}
	for _, own := range r.hardware.resources() {
		if status.Code(e.err) == codes.NotFound && own.Metadata().Type() == request.GetType() && own.Metadata().ID() == request.GetId() {
			encoded, err := encode(own)
			if err != nil {
				return err
			}
			return e.answer(&cosi.GetResponse{Resource: encoded})
		}
	}
	return edit(e, func(answer *cosi.GetResponse) error { return makePhysical(answer.GetResource()) })
}

func (r *relay) list(e *exchange) error {
	var request cosi.ListRequest
	if err := proto.Unmarshal(e.request, &request); err != nil {
		return err
	}
	for _, own := range r.hardware.resources() {
		if e.err == nil && own.Metadata().Type() == request.GetType() {
			encoded, err := encode(own)
			if err != nil {
				return err
			}
			return e.answer(&cosi.ListResponse{Resource: encoded})
		}
	}
	return edit(e, func(answer *cosi.ListResponse) error { return makePhysical(answer.GetResource()) })
}

// makePhysical shows the veth as a NIC. Talos itself still knows better.
func makePhysical(encoded *cosi.Resource) error {
	if about := encoded.GetMetadata(); about.GetType() != network.LinkStatusType || about.GetId() != NIC {
		return nil
	}
	wire, err := protobuf.Unmarshal(encoded)
	if err != nil {
		return err
	}
	decoded, err := protobuf.UnmarshalResource(wire)
	link, is := decoded.(*network.LinkStatus)
	if !is {
		return err
	}
	link.TypedSpec().Kind = ""
	physical, err := encode(link)
	encoded.Spec = physical.GetSpec()
	return err
}

// version names the platform of a machine, which can reboot. Other nodes still see a container, because
// their health check would look for the partitions of a machine (pkg/cluster/check/nodes.go).
func (*relay) version(e *exchange) error {
	if e.forwarded {
		return nil
	}
	return edit(e, func(answer *machine.VersionResponse) error {
		for _, message := range answer.GetMessages() {
			if message.GetPlatform() != nil {
				message.Platform = &machine.PlatformInfo{Name: "metal", Mode: "metal"}
			}
		}
		return nil
	})
}

func encode(r resource.Resource) (*cosi.Resource, error) {
	wire, err := protobuf.FromResource(r)
	if err != nil {
		return nil, err
	}
	return wire.Marshal()
}

// answer replaces apid's answer.
func (e *exchange) answer(message proto.Message) error {
	data, err := proto.Marshal(message)
	e.answers, e.err = [][]byte{data}, nil
	return err
}

// edit changes each message of apid's answer.
func edit[M any, P interface {
	*M
	proto.Message
}](e *exchange, change func(P) error) (err error) {
	for i, data := range e.answers {
		message := P(new(M))
		if err := proto.Unmarshal(data, message); err != nil {
			return err
		}
		if err := change(message); err != nil {
			return err
		}
		if e.answers[i], err = proto.Marshal(message); err != nil {
			return err
		}
	}
	return nil
}
