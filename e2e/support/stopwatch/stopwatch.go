// Package stopwatch measures time for tests of a promise about real time, such as a takeover within ten
// seconds. It leaves out the time in which the host did not run the test, so a limit is as strict as
// with the wall clock on an idle host, and a stall does not break it.
package stopwatch

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const resolution = 10 * time.Millisecond

// Start returns a function that tells how long the test has run since.
func Start(t testing.TB) (elapsed func() time.Duration) {
	var last atomic.Int64
	count(t, func(d time.Duration) bool {
		last.Store(int64(d))
		return true
	})
	return func() time.Duration { return time.Duration(last.Load()) }
}

// After returns a channel that is closed when the test has run for d.
func After(t testing.TB, d time.Duration) <-chan struct{} {
	over := make(chan struct{})
	count(t, func(elapsed time.Duration) bool {
		if elapsed >= d {
			close(over)
		}
		return elapsed < d
	})
	return over
}

// count reports each tick until more returns false or the test ends. A ticker drops the ticks of a stall.
func count(t testing.TB, more func(elapsed time.Duration) bool) {
	ended, tick := t.Context().Done(), time.NewTicker(resolution)
	go func() {
		defer tick.Stop()
		for elapsed := time.Duration(0); more(elapsed); elapsed += resolution {
			select {
			case <-tick.C:
			case <-ended:
				return
			}
		}
	}()
}

// CPU returns the processor time that work takes, without that of the goroutines that it starts.
func CPU(t testing.TB, work func()) time.Duration {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	used := func() time.Duration {
		var now unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now); err != nil {
			t.Fatalf("read the processor time of the thread: %v", err)
		}
		return time.Duration(now.Nano())
	}
	before := used()
	work()
	return used() - before
}
