package talos

import (
	"context"
	"fmt"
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
func (a Admin) Reset(ctx context.Context, host string) error {
	return a.reset(ctx, host, &machine.ResetRequest{})
}

// ResetAndReboot is like Reset, but the machine reboots and stays on.
func (a Admin) ResetAndReboot(ctx context.Context, host string) error {
	return a.reset(ctx, host, &machine.ResetRequest{Reboot: true})
}

// ResetVolumes is like ResetAndReboot, but wipes only the partitions with these labels, such as "EPHEMERAL".
// Talos refuses a volume that is a directory, which ETCD is unless Volumes lists it. Without STATE, the node
// boots into maintenance mode.
func (a Admin) ResetVolumes(ctx context.Context, host string, labels []string) error {
	if len(labels) == 0 { // Talos would wipe whole disks
		return fmt.Errorf("resetting %s: no volume specified", host)
	}
	return a.reset(ctx, host, &machine.ResetRequest{Reboot: true, SystemPartitionsToWipe: partitionsToWipe(labels)})
}

// ResetDataDisks is a reset that wipes the disks that r selects, and returns as Reset does. Talos wipes only the signatures of
// each disk as a whole, so those inside its partitions and logical volumes stay where they were.
func (a Admin) ResetDataDisks(ctx context.Context, host string, r DiskReset) error {
	return a.change(ctx, host, func(_ context.Context, c *session) error {
		disks, _, err := selectDisks(ctx, c, host, false, r.Select)
		if err != nil {
			return err
		}
		request := &machine.ResetRequest{Reboot: r.Reboot, Mode: machine.ResetRequest_USER_DISKS, UserDisksToWipe: pathsOf(disks)}
		if r.System {
			request.Mode, request.SystemPartitionsToWipe = machine.ResetRequest_ALL, partitionsToWipe(r.Labels)
		} else if len(disks) == 0 {
			return fmt.Errorf("resetting %s: no disk is selected: %w", host, ErrNotConfirmed)
		}
		order, cancel := context.WithTimeout(ctx, a.timeout())
		defer cancel()
		return orderReset(order, c, host, request)
	})
}

func partitionsToWipe(labels []string) (partitions []*machine.ResetPartitionSpec) {
	for _, label := range labels {
		partitions = append(partitions, &machine.ResetPartitionSpec{Label: label, Wipe: true})
	}
	return partitions
}

func (a Admin) reset(ctx context.Context, host string, request *machine.ResetRequest) error {
	request.Mode = machine.ResetRequest_SYSTEM_DISK
	return a.change(ctx, host, func(ctx context.Context, c *session) error { return orderReset(ctx, c, host, request) })
}

func orderReset(ctx context.Context, c *session, host string, request *machine.ResetRequest) error {
	if _, err := c.MachineService().Reset(ctx, request); err != nil {
		return changeError(ctx, "resetting", host, err)
	}
	return nil
}
