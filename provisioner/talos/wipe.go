package talos

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/storage"
)

const (
	// wipeTimeout is generous. Talos only overwrites the signatures, but may wait for a disk's lock.
	wipeTimeout = 2 * time.Minute
	// wipePoll is the time between two looks at whether Talos has read the partition table again.
	wipePoll = 200 * time.Millisecond
)

// WipesInMaintenance reports whether a version of Talos drops partitions in maintenance mode. Before
// 1.11 it does so only over SideroLink (siderolabs/talos, internal/app/storaged/server.go). It is
// false for an unknown version.
func WipesInMaintenance(version string) bool {
	minor, known := minorOf(version)
	return known && minor >= 11
}

// minorOf returns 14 for "v1.14.1".
func minorOf(version string) (minor int, known bool) {
	_, err := fmt.Sscanf(version, "v1.%d.", &minor)
	return minor, err == nil
}

// WipeVolumes wipes volumes of a node in maintenance mode, and drops their partitions. It returns
// when the node no longer lists them.
//
// Before that, it reads the node with its disks and volumes over the same connection, and calls
// confirm, which must not be nil. If confirm returns an error, or a volume is not at its device with
// its UUID, nothing is wiped, and the error is an ErrNotConfirmed (I14). Other errors are an
// ErrNotInMaintenance, ErrNotSupported or ErrOutcomeUnknown, or say why the node refuses.
func (p Prober) WipeVolumes(ctx context.Context, host string, volumes []Volume, confirm func(Observation) error) error {
	if confirm == nil {
		return fmt.Errorf("wiping volumes of %s: no identity to verify the machine against: %w", host, ErrNotConfirmed)
	}
	look, cancel := context.WithTimeout(ctx, p.timeout())
	defer cancel()
	o, session, err := p.openMaintenance(look, host, "wiping volumes")
	if err != nil {
		return err
	}
	defer session.Close()
	o.Disks, _ = readDisks(look, session, host) // nil tells confirm that they are unknown
	if o.Volumes, err = readVolumes(look, session, host); err != nil {
		return err
	}
	if err := confirm(o); err != nil {
		return fmt.Errorf("%w: %w", ErrNotConfirmed, err)
	}
	request := &storage.BlockDeviceWipeRequest{}
	for _, v := range volumes {
		if !v.among(o.Volumes) {
			return fmt.Errorf("wiping %s of %s: %s does not have the UUID %q; read the node's volumes again: %w", v.Name, host, v.Device, v.UUID, ErrNotConfirmed)
		}
		request.Devices = append(request.Devices, &storage.BlockDeviceWipeDescriptor{
			Device: path.Base(v.Device), Method: storage.BlockDeviceWipeDescriptor_FAST, DropPartition: true,
		})
	}
	if len(volumes) == 0 {
		return nil
	}
	ctx, cancel = context.WithTimeout(ctx, wipeTimeout)
	defer cancel()
	if err := session.BlockDeviceWipe(ctx, request); err != nil {
		return changeError(ctx, "wiping volumes", host, err)
	}
	return awaitGone(ctx, session, host, volumes)
}

// among reports whether the same partition is in the list. Without a UUID, nothing proves that.
func (v Volume) among(list []Volume) bool {
	return v.UUID != "" && slices.ContainsFunc(list, func(other Volume) bool { return other.Device == v.Device && other.UUID == v.UUID })
}

// awaitGone waits until Talos has noticed the wipe, so that a config does not find the old volumes.
func awaitGone(ctx context.Context, c *session, host string, volumes []Volume) error {
	for {
		left, err := readVolumes(ctx, c, host)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
		}
		if !slices.ContainsFunc(volumes, func(v Volume) bool { return v.among(left) }) {
			return nil
		}
		select {
		case <-ctx.Done(): // the next call fails
		case <-time.After(wipePoll):
		}
	}
}
