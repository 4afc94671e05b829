package talos

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/storage"

	"github.com/talos-provision/provision/inventory/release"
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
	number, valid := release.Parse(version)
	return number.Minor, valid && number.Major == 1
}

// WipeVolumes wipes volumes of a node in maintenance mode, and drops their partitions. It returns
// when the node no longer lists them.
//
// Before that, it reads the node with its disks and volumes over the same connection, and calls
// confirm, which must not be nil. If confirm returns an error, or a volume is not at its device with
// its UUID, nothing is wiped, and the error is an ErrNotConfirmed (I14). Other errors are an
// ErrNotInMaintenance, ErrNotSupported or ErrOutcomeUnknown, or say why the node refuses.
func (p Prober) WipeVolumes(ctx context.Context, host string, volumes []Volume, confirm func(Observation) error) error {
	o, session, err := p.openConfirmed(ctx, host, "wiping volumes", confirm)
	if err != nil {
		return err
	}
	defer session.Close()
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
	ctx, cancel := context.WithTimeout(ctx, wipeTimeout)
	defer cancel()
	if err := session.BlockDeviceWipe(ctx, request); err != nil {
		return changeError(ctx, "wiping volumes", host, err)
	}
	// A config must not find the old volumes.
	return awaitWiped(ctx, func() (bool, error) {
		left, err := readVolumes(ctx, session, host)
		return !slices.ContainsFunc(volumes, func(v Volume) bool { return v.among(left) }), err
	})
}

// openConfirmed returns a session with a node in maintenance mode, after confirm has accepted the node with its disks and volumes.
func (p Prober) openConfirmed(ctx context.Context, host, what string, confirm func(Observation) error) (Observation, *session, error) {
	if confirm == nil {
		return Observation{}, nil, fmt.Errorf("%s of %s: no identity to verify the machine against: %w", what, host, ErrNotConfirmed)
	}
	ctx, cancel := context.WithTimeout(ctx, p.timeout())
	defer cancel()
	o, session, err := p.openMaintenance(ctx, host, what)
	if err != nil {
		return o, nil, err
	}
	o.Disks, _ = readDisks(ctx, session, host) // nil tells confirm that they are unknown
	if o.Volumes, err = readVolumes(ctx, session, host); err != nil {
		session.Close()
		return o, nil, err
	}
	if err := confirm(o); err != nil {
		session.Close()
		return o, nil, fmt.Errorf("%w: %w", ErrNotConfirmed, err)
	}
	return o, session, nil
}

// among reports whether the same partition is in the list. Without a UUID, nothing proves that.
func (v Volume) among(list []Volume) bool {
	return v.UUID != "" && slices.ContainsFunc(list, func(other Volume) bool { return other.Device == v.Device && other.UUID == v.UUID })
}

// awaitWiped waits until Talos has noticed a wipe. The look must fail once ctx has ended.
func awaitWiped(ctx context.Context, look func() (gone bool, err error)) error {
	for {
		gone, err := look()
		if err != nil {
			return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
		}
		if gone {
			return nil
		}
		select {
		case <-ctx.Done(): // the next call fails
		case <-time.After(wipePoll):
		}
	}
}
