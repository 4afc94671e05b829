package talos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/api/storage"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/fault"
)

const (
	// discardTimeout allows for the discard of a whole SSD, with which the fast method begins.
	discardTimeout = 15 * time.Minute
	// slowestZeroes is in bytes per second.
	slowestZeroes = 10_000_000
	// rereadTime is how long udev may take to have the kernel read a partition table again.
	rereadTime = 5 * time.Second
	// partitionAttempts are a second apart.
	partitionAttempts = 5
)

var wipeMethods = map[WipeMethod]storage.BlockDeviceWipeDescriptor_Method{
	WipeFast: storage.BlockDeviceWipeDescriptor_FAST, WipeZeroes: storage.BlockDeviceWipeDescriptor_ZEROES,
}

// WipeDisks wipes the disks that w selects, all at the same time, after it has removed their holders and partitions. It returns
// nil when Talos lists nothing on them any more (I21). The node finishes the wipe of a disk even if ctx ends.
//
// Nothing has changed after an ErrNotConfirmed, which is also the error for a system disk, a disk with a volume, and a holder
// with a disk that is not selected (I16). A holder that is not Releasable is an ErrNotSupported. A disk that Talos fails to
// wipe does not keep the others from it. After an ErrOutcomeUnknown or a refusal of the node, some of the disks may be wiped.
func (a Admin) WipeDisks(ctx context.Context, host string, w DiskWipe) error {
	return a.change(ctx, host, func(look context.Context, c *session) error {
		version, _, err := readVersion(look, c)
		if err != nil {
			return callError(look, "reading the version", host, err)
		}
		return diskWiper{DiskWipe: w, c: c, host: host, version: version}.run(ctx)
	})
}

// WipeDisks is Admin.WipeDisks for a node in maintenance mode. It calls confirm as WipeVolumes does.
func (p Prober) WipeDisks(ctx context.Context, host string, w DiskWipe, confirm func(Observation) error) error {
	o, session, err := p.openConfirmed(ctx, host, "wiping disks", confirm)
	if err != nil {
		return err
	}
	defer session.Close()
	return diskWiper{DiskWipe: w, c: session, host: host, version: o.Version, maintenance: true}.run(ctx)
}

// selectDisks returns the disks that choose names, as they are now.
func selectDisks(ctx context.Context, c *session, host string, maintenance bool, choose DiskSelector) ([]DiskUsage, *blockStack, error) {
	if choose == nil {
		return nil, nil, fmt.Errorf("wiping disks of %s: nothing selects them: %w", host, ErrNotConfirmed)
	}
	usage, stack, err := readUsage(ctx, c, host, maintenance)
	if err != nil {
		return nil, nil, err
	}
	paths, err := choose(slices.Clone(usage))
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrNotConfirmed, err)
	}
	usage = slices.DeleteFunc(usage, func(u DiskUsage) bool { return u.Disk.System || !slices.Contains(paths, u.Disk.DevPath) })
	for _, device := range paths {
		if !slices.Contains(pathsOf(usage), device) {
			return nil, nil, fmt.Errorf("wiping %s of %s: it is not a data disk: %w", device, host, ErrNotConfirmed)
		}
	}
	return usage, stack, nil
}

func pathsOf(usage []DiskUsage) (paths []string) {
	for _, u := range usage {
		paths = append(paths, u.Disk.DevPath)
	}
	return paths
}

type diskWiper struct {
	DiskWipe
	c             *session
	host, version string
	maintenance   bool
}

func (w diskWiper) run(ctx context.Context) error {
	if _, known := wipeMethods[w.Method]; !known {
		return fmt.Errorf("wiping disks of %s: unknown method %q", w.host, w.Method)
	}
	disks, stack, err := selectDisks(ctx, w.c, w.host, w.maintenance, w.Select)
	if err != nil || len(disks) == 0 {
		return err
	}
	if err := w.check(disks); err != nil {
		return err
	}
	if err := w.release(ctx, disks, stack); err != nil {
		return err
	}
	failed := fault.Parts{}
	hasFailed := func(u DiskUsage) bool { return failed[u.Disk.DevPath] != nil }
	for _, u := range disks {
		switch err := w.wipePartitions(ctx, u.Disk.DevPath, stack); {
		case errors.Is(err, ErrOutcomeUnknown), ctx.Err() != nil:
			return cmp.Or(err, ctx.Err())
		case err != nil:
			failed[u.Disk.DevPath] = err
		}
	}
	disks = slices.DeleteFunc(disks, hasFailed)
	w.wipeWhole(ctx, disks, failed)
	if errors.Is(failed, ErrOutcomeUnknown) || ctx.Err() != nil {
		return cmp.Or(errors.Join(failed.Unwrap()...), ctx.Err())
	}
	if err := w.awaitEmpty(ctx, slices.DeleteFunc(disks, hasFailed)); err != nil || len(failed) == 0 {
		return errors.Join(append(failed.Unwrap(), err)...)
	}
	return failed
}

// check finds, before the first change, what Talos would refuse half way or not at all (I12).
func (w diskWiper) check(disks []DiskUsage) error {
	for _, u := range disks {
		what := fmt.Sprintf("wiping %s of %s", u.Disk.DevPath, w.host)
		if len(u.Volumes) > 0 {
			return fmt.Errorf("%s: Talos uses it for %s: %w", what, strings.Join(u.Volumes, ", "), ErrNotConfirmed)
		}
		for _, h := range u.Holders {
			if i := slices.IndexFunc(h.Disks, func(d string) bool { return !slices.Contains(pathsOf(disks), d) }); i >= 0 {
				return fmt.Errorf("%s: its %s %s is also on %s, which is not selected: %w", what, h.Kind, h.Name, h.Disks[i], ErrNotConfirmed)
			}
			if !h.Releasable(w.version) {
				return fmt.Errorf("%s: Talos %s cannot remove its %s %s while it runs: %w", what, w.version, h.Kind, h.Name, ErrNotSupported)
			}
		}
	}
	return nil
}

// release removes the holders from the top down. An upper one has more devices under it.
func (w diskWiper) release(ctx context.Context, disks []DiskUsage, stack *blockStack) error {
	var holders []Holder
	for _, u := range disks {
		holders = append(holders, u.Holders...)
	}
	slices.SortStableFunc(holders, func(a, b Holder) int { return cmp.Compare(len(stack.under(b.Device)), len(stack.under(a.Device))) })
	for _, h := range holders {
		// A new volume at the same offset would find the format. Talos refuses the inner devices of a stack, which have none of their own.
		if p := stack.probed[h.Device]; p != nil && p.Name != "" {
			_ = w.wipe(ctx, discardTimeout, &storage.BlockDeviceWipeDescriptor{Device: path.Base(h.Device)})
		}
	}
	removed := map[string]bool{}
	for _, h := range holders {
		name := h.Device
		if h.Kind == LogicalVolume {
			name = path.Dir(h.Name)
		}
		if removed[name] {
			continue
		}
		if err := w.remove(ctx, h.Kind, name); err != nil {
			return err
		}
		removed[name] = true
	}
	// BlockDeviceWipe goes by the resources, which follow the kernel a moment later.
	return w.await(ctx, disks, func(_ context.Context, s *blockStack, disk string) bool { return len(s.holdersOn(disk)) == 0 })
}

// remove removes a volume group with all its volumes, or an array.
func (w diskWiper) remove(ctx context.Context, kind HolderKind, name string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, wipeTimeout)
	defer cancel()
	if kind == LogicalVolume {
		err = w.c.VolumeGroupRemove(ctx, &machine.LVMServiceVolumeGroupRemoveRequest{VolumeGroup: name})
	} else {
		err = w.c.MDDestroy(ctx, &machine.MDDestroyRequest{Device: name})
	}
	if err != nil {
		return changeError(ctx, "removing "+name, w.host, err)
	}
	return nil
}

// wipePartitions keeps a new partition at the same offset from finding an old signature. It begins with the last, because
// the extended partition of an MBR holds the table of those after it. Talos can only drop a partition from a GPT.
func (w diskWiper) wipePartitions(ctx context.Context, disk string, stack *blockStack) error {
	for _, device := range slices.Backward(stack.on(disk)) {
		if stack.devices[device] == nil || stack.parentOf(device) != disk {
			continue
		}
		if err := w.wipePartition(ctx, device, stack.probed[device] != nil && stack.probed[device].PartitionUUID != ""); err != nil {
			return err
		}
	}
	return nil
}

// wipePartition races with udev, which each wipe wakes. While that probes a partition, the kernel cannot drop it, and while it
// has the table read again, the partition is missing. One that stays goes with its disk.
func (w diskWiper) wipePartition(ctx context.Context, device string, drop bool) error {
	for attempt := 1; ; attempt++ {
		err := w.wipe(ctx, discardTimeout, &storage.BlockDeviceWipeDescriptor{Device: path.Base(device), DropPartition: drop})
		code := status.Code(err)
		// Talos drops a partition only after it has wiped it (siderolabs/talos, wipeDevice in internal/app/storaged/server.go).
		if code == codes.Internal && strings.Contains(err.Error(), "GPT") {
			return nil
		}
		if code == codes.NotFound && attempt == partitionAttempts { // only the kernel still had it, after an earlier wipe
			return nil
		}
		if code != codes.Internal && code != codes.NotFound || attempt == partitionAttempts || clock.Sleep(ctx, time.Second) != nil {
			return err
		}
	}
}

func (w diskWiper) wipe(ctx context.Context, limit time.Duration, device *storage.BlockDeviceWipeDescriptor) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := w.c.BlockDeviceWipe(ctx, &storage.BlockDeviceWipeRequest{Devices: []*storage.BlockDeviceWipeDescriptor{device}})
	// A broken stream has the same code as the errors of wipeDevice in Talos' internal/app/storaged/server.go.
	isAnswer := status.Code(err) == codes.Internal && strings.HasPrefix(status.Convert(err).Message(), "failed to ")
	switch what := "wiping /dev/" + device.GetDevice(); {
	case isAnswer:
		return callError(ctx, what, w.host, err)
	case err != nil:
		return changeError(ctx, what, w.host, err)
	}
	return nil
}

// wipeWhole starts all disks together. After hours of zeroes on one, the path of the next might belong to another disk (I15).
func (w diskWiper) wipeWhole(ctx context.Context, disks []DiskUsage, failed fault.Parts) {
	limit := discardTimeout
	if w.Method == WipeZeroes {
		for _, u := range disks { // they may share a bus
			limit += time.Duration(u.Disk.Size/slowestZeroes) * time.Second //nolint:gosec // far below the range
		}
		defer w.reportProgress(ctx, disks)()
	}
	failures := make([]error, len(disks))
	var work sync.WaitGroup
	for i, u := range disks {
		work.Go(func() {
			failures[i] = w.wipe(ctx, limit, &storage.BlockDeviceWipeDescriptor{Device: path.Base(u.Disk.DevPath), Method: wipeMethods[w.Method]})
		})
	}
	work.Wait()
	for i, err := range failures {
		if err != nil {
			failed[disks[i].Disk.DevPath] = err
		}
	}
}

// awaitEmpty waits for Talos' next probe. udev tries only once to have the kernel forget the partitions of a wiped disk, and
// fails if another probe has the disk's lock (systemd, blockdev_reread_partition_table). Another wipe makes it try again.
func (w diskWiper) awaitEmpty(ctx context.Context, disks []DiskUsage) error {
	wiped := map[string]time.Time{}
	return w.await(ctx, disks, func(ctx context.Context, s *blockStack, disk string) bool {
		if len(s.signaturesOn(disk))+len(s.holdersOn(disk)) == 0 {
			return true
		}
		if p := s.probed[disk]; wiped[disk].IsZero() || p == nil || p.Name != "" {
			wiped[disk] = time.Now()
		} else if time.Since(wiped[disk]) > rereadTime {
			_ = w.wipe(ctx, wipeTimeout, &storage.BlockDeviceWipeDescriptor{Device: path.Base(disk)}) // the next look tells
			wiped[disk] = time.Now()
		}
		return false
	})
}

// await waits until clean is true of every disk.
func (w diskWiper) await(ctx context.Context, disks []DiskUsage, clean func(ctx context.Context, s *blockStack, disk string) bool) error {
	ctx, cancel := context.WithTimeout(ctx, wipeTimeout)
	defer cancel()
	left := pathsOf(disks)
	err := awaitWiped(ctx, func() (bool, error) {
		stack, err := readStack(ctx, w.c, w.host)
		if err != nil {
			return false, err
		}
		left = slices.DeleteFunc(pathsOf(disks), func(disk string) bool { return clean(ctx, stack, disk) })
		return len(left) == 0, nil
	})
	if err != nil {
		return fmt.Errorf("waiting until %s lists nothing on %s: %w", w.host, strings.Join(left, ", "), err)
	}
	return nil
}
