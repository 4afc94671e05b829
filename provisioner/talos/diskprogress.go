package talos

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	progressPeriod = 2 * time.Second
	// statSector is the unit of /proc/diskstats, whatever the disk's own is.
	statSector = 512
)

// reportProgress calls Progress at once, then periodically, and a last time in stop.
func (w diskWiper) reportProgress(ctx context.Context, disks []DiskUsage) (stop func()) {
	if w.Progress == nil {
		return func() {}
	}
	before := w.written(ctx)
	report := func(now map[string]uint64) {
		for _, u := range disks {
			start, known := before[u.Disk.DevPath]
			if !known {
				start = now[u.Disk.DevPath]
			}
			w.Progress(u.Disk, min(max(now[u.Disk.DevPath], start)-start, u.Disk.Size))
		}
	}
	report(before)
	done := make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		for last := false; !last; report(w.written(ctx)) {
			select {
			case <-done:
				last = true
			case <-time.After(progressPeriod):
			}
		}
	})
	return func() { close(done); work.Wait() }
}

// written returns the bytes that each device has written since the boot, or nothing.
func (w diskWiper) written(ctx context.Context) map[string]uint64 {
	ctx, cancel := context.WithTimeout(ctx, defaultCallTimeout)
	defer cancel()
	bytes := map[string]uint64{}
	answer, _ := w.c.MachineService().DiskStats(ctx, &emptypb.Empty{})
	for _, message := range answer.GetMessages() {
		for _, d := range message.GetDevices() {
			bytes["/dev/"+d.GetName()] = d.GetWriteSectors() * statSector
		}
	}
	return bytes
}
