package pxe

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// RelaxCollector makes the garbage collector run more rarely until restore is called. It does nothing if GOGC
// is set.
//
// Deprecated: The boot services are just as fast without it. Set GOGC to tune the collector.
func RelaxCollector() (restore func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	before := debug.SetGCPercent(relaxedPercent())
	ctx, stop := context.WithCancel(context.Background())
	var fitting sync.WaitGroup
	fitting.Go(func() {
		ticks := time.Tick(2 * time.Second)
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticks:
				debug.SetGCPercent(relaxedPercent())
			}
		}
	})
	return func() {
		stop()
		fitting.Wait()
		debug.SetGCPercent(before)
	}
}

// relaxedPercent allows 192 MiB of garbage, but at least as much as the live heap, and at most four times that.
func relaxedPercent() int {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	percent := 100 * (192 << 20) / float64(max(live[0].Value.Uint64(), 1))
	return int(min(max(percent, 100), 400))
}
