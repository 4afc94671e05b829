package preflight

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// resetTargets returns the partitions that Reset wipes: the system volumes with data, and the volumes that no key opens
// without STATE. Talos would find those again and fail to mount them. It cannot reset one that fills a whole disk.
func resetTargets(m *observation.Machine) []talos.Volume {
	return slices.DeleteFunc(slices.Clone(m.Volumes), func(v talos.Volume) bool {
		system := v.Kind == talos.SystemVolume && slices.Contains(reused, v.Name)
		return m.System != observation.Configured || v.ID == "" || v.Device == v.Disk || !system && !v.LockedToState
	})
}

// ResetLabels returns the IDs of the volumes that Reset wipes.
func ResetLabels(m *observation.Machine) (labels []string) {
	for _, v := range resetTargets(m) {
		labels = append(labels, v.ID)
	}
	return labels
}

// Survivors returns the volumes that an action does not destroy, by disk.
func Survivors(m *observation.Machine, action Action) (disks []Loss) {
	left := slices.Clone(m.Volumes)
	for _, loss := range Losses(m, action) {
		left = slices.DeleteFunc(left, func(v talos.Volume) bool { return slices.Contains(loss.Volumes, v) })
	}
	for _, v := range left {
		if !slices.ContainsFunc(disks, func(l Loss) bool { return l.Disk == v.Disk }) {
			disks = append(disks, Loss{Disk: v.Disk, Volumes: on(left, v.Disk)})
		}
	}
	return disks
}

// VolumeResetter wipes volumes of the node at a host, which then reboots.
type VolumeResetter interface {
	ResetVolumes(ctx context.Context, host string, labels []string) error
}

// ResetVolumes lets the machine wipe the volumes of ResetLabels, and reboot into maintenance mode.
func (p Permit) ResetVolumes(ctx context.Context, node VolumeResetter) error {
	if err := p.Covers(resetVolumes); err != nil {
		return err
	}
	labels, err := p.resetLabels()
	if err != nil {
		return err
	}
	return node.ResetVolumes(ctx, p.machine.Host, labels)
}

func (p Permit) resetLabels() ([]string, error) {
	labels := ResetLabels(p.machine)
	if !slices.Contains(labels, "STATE") {
		return nil, fmt.Errorf("reset %s: %w, because it did not report its volume STATE; retry", p.machine.Node.Name, ErrNoPermit)
	}
	return labels, nil
}
