package talos

import (
	"context"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// resetsDiskSince has the volumes whose whole disk a reset wipes, each with the first minor version
// of Talos 1 that does so (siderolabs/talos, pkg/machinery/resources/block, GetSystemDiskPaths).
var resetsDiskSince = map[string]int{
	constants.StatePartitionLabel: 0, constants.EphemeralPartitionLabel: 0,
	constants.EtcdDataVolumeID: 14, constants.KubeletDataVolumeID: 14, constants.CRIContainerdVolumeID: 14, constants.LogVolumeID: 14,
}

// ResetDisks returns the disks that Admin.Reset wipes, sorted, with all that is on them (I16). For an
// unknown version of Talos, it returns those that any version would wipe.
func ResetDisks(volumes []Volume, systemDisk, version string) []string {
	var disks []string
	if systemDisk != "" {
		disks = append(disks, systemDisk)
	}
	minor, known := minorOf(version)
	for _, v := range volumes {
		if since, listed := resetsDiskSince[v.Name]; listed && v.Kind == SystemVolume && (!known || minor >= since) {
			disks = append(disks, v.Disk)
		}
	}
	slices.Sort(disks)
	return slices.Compact(disks)
}

// Reset has the node wipe the disks of ResetDisks and switch itself off. It returns once the node has
// taken the order, which it refuses by an event only while it reboots or is upgraded.
//
// The node neither drains itself nor leaves etcd: whoever asks has done that, because the
// graceful way goes on after a drain that failed, and stops half way where the node is no
// member of etcd any more (siderolabs/talos, v1alpha1_sequencer.go, Reset).
func (a Admin) Reset(ctx context.Context, host string) error { return a.reset(ctx, host, false) }

// ResetAndReboot is like Reset, but the machine reboots and stays on.
func (a Admin) ResetAndReboot(ctx context.Context, host string) error {
	return a.reset(ctx, host, true)
}

func (a Admin) reset(ctx context.Context, host string, reboot bool) error {
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		_, err := c.MachineClient.Reset(ctx, &machine.ResetRequest{Mode: machine.ResetRequest_SYSTEM_DISK, Reboot: reboot})
		if err != nil {
			return changeError(ctx, "resetting", host, err)
		}
		return nil
	})
}
