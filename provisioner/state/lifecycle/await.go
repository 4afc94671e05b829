package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

// AwaitUnless ends a wait as soon as it is pointless, which another goroutine asks at each poll after a delay.
func AwaitUnless(ctx context.Context, wait func(context.Context) error, delay, poll time.Duration, pointless func(context.Context) bool) (ended bool, _ error) {
	waiting, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		for pause := delay; clock.Sleep(waiting, pause) == nil; pause = poll {
			if pointless(waiting) {
				cancel()
			}
		}
	})
	err := wait(waiting)
	return err != nil && ctx.Err() == nil && waiting.Err() != nil && !IsStoreError(err), err
}
