package talosnode

import (
	"fmt"
	"slices"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/proto"
)

// An array exists as long as its disks have their superblocks. A wipe of the system disk only empties the array's own
// device, and udev assembles the array again at each boot (siderolabs/talos v1.14.1, ResetSystemDisk and
// controllers/storage/md_last_resort.go). Only arrays of whole disks are emulated, and only an installation creates them.

// withArrays returns the devices with the arrays that are assembled from them.
func (s DiskState) withArrays(devices []Device) []Device {
	all := slices.DeleteFunc(slices.Clone(devices), func(d Device) bool { return d.members != nil })
	disks := len(all)
	for _, p := range s.Others {
		if p.Filesystem != RAIDMember {
			continue
		}
		link := "/dev/disk/by-id/md-name-" + p.Label // internal/pkg/md, DevicePath
		i := slices.IndexFunc(all, func(d Device) bool { return d.answersTo(link) })
		if i < 0 { // mdadm counts down for an array that it assembles
			i, all = len(all), append(all, Device{Path: fmt.Sprint("/dev/md", 127-len(all)+disks), Size: p.Size, Symlinks: []string{link}})
		}
		all[i].members = append(all[i].members, Device{Path: p.Disk}.name())
	}
	return all
}

// createArrays does what MDArrayReconcileController does, and returns what that has overwritten. It takes every disk that
// matches and has neither partitions nor LUKS. A new array waits for two.
func (s *DiskState) createArrays(devices []Device, cfg config.Config) (lost []Partition) {
	for _, array := range cfg.RAIDArrayConfigs() {
		label, all := "talos:"+array.Name(), s.Partitions()
		members := slices.DeleteFunc(slices.Clone(devices), func(d Device) bool {
			withheld := func(p Partition) bool { return p.Disk == d.Path && (p.Number > 0 || p.Filesystem == "luks") }
			return d.members != nil || slices.ContainsFunc(all, withheld) || !d.matches(array.Provisioning().VolumeSelector())
		})
		for _, d := range members {
			if len(members) < 2 || slices.ContainsFunc(all, func(p Partition) bool { return p.Disk == d.Path && p.Filesystem == RAIDMember }) {
				continue
			}
			lost = append(lost, s.drop(func(p Partition) bool { return p.Disk == d.Path })...)
			s.Others = append(s.Others, Partition{Disk: d.Path, Label: label, Filesystem: RAIDMember, UUID: newUUID(), Size: d.Size})
		}
	}
	return lost
}

// matches evaluates a selector for a whole disk that is not the system disk.
func (d Device) matches(selector cel.Expression) bool {
	disk := &blockpb.DiskSpec{}
	if proto.ResourceSpecToProto(d.resource(), disk) != nil {
		return false
	}
	volume := &blockpb.DiscoveredVolumeSpec{DevPath: d.Path, Size: d.Size, Type: "disk"}
	match, _ := selector.EvalBool(celenv.MemberVolumeLocator(), map[string]any{"disk": disk, "volume": volume, "volume_id": "", "system_disk": false})
	return match
}

// assemble creates the arrays of a config, and returns all devices.
func (n *Node) assemble(devices []Device, cfg config.Config) (_ []Device, err error) {
	if len(cfg.RAIDArrayConfigs()) > 0 {
		err = n.destroy(WipeByInstaller, func(s *DiskState) []Partition { return s.createArrays(devices, cfg) })
	}
	return n.cfg.Disk.State().withArrays(devices), err
}
