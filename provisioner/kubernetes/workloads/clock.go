package workloads

import (
	"context"
	"math"
	"sync"
	"time"
)

// Drain says how the pods of a node are evicted.
type Drain struct {
	Clock *DrainClock
	// StartTimeout is how long the replacement of a pod may take to become Ready, while it does not fail.
	StartTimeout time.Duration
	// Regardless in the end also evicts a last Ready pod whose replacements do not start.
	Regardless bool
	Progress   func(string)
}

// DrainClock ends a drain that has made no progress for its timeout. It is safe for concurrent use.
type DrainClock struct {
	timeout time.Duration

	mu sync.Mutex
	// fewest is the lowest number of pods that were left, so that a pod which keeps returning cannot prolong the drain.
	fewest              int
	progressed, resumed time.Time
}

// StartDrainClock returns a clock that runs from now.
func StartDrainClock(timeout time.Duration) *DrainClock {
	now := time.Now()

	return &DrainClock{timeout: timeout, fewest: math.MaxInt, progressed: now, resumed: now}
}

// Timeout returns the time that the clock allows after each progress.
func (c *DrainClock) Timeout() time.Duration { return c.timeout }

// Deadline returns when the drain ends without further progress.
func (c *DrainClock) Deadline() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.resumed.Add(c.timeout)
}

// NoteLeft restarts the clock if fewer pods are left on the node than ever.
func (c *DrainClock) NoteLeft(pods int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if pods < c.fewest {
		c.fewest = pods
		c.progressed = time.Now()
		c.resumed = c.progressed
	}
}

// Restart is for a delay whose cause has a limit of its own.
func (c *DrainClock) Restart() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.progressed = time.Now()
	c.resumed = c.progressed
}

// Excuse restarts the clock for a delay with a known cause, unless the last progress is longer ago than limit. It reports
// whether it did.
func (c *DrainClock) Excuse(limit time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if time.Since(c.progressed) >= limit {
		return false
	}
	c.resumed = time.Now()

	return true
}

// Limit returns a context that ends when the time is over, with the cause context.DeadlineExceeded.
func (c *DrainClock) Limit(ctx context.Context) (limited context.Context, stop func()) {
	limited, cancel := context.WithCancelCause(ctx)
	go func() {
		defer cancel(context.DeadlineExceeded)

		for limited.Err() == nil && time.Now().Before(c.Deadline()) {
			select {
			case <-limited.Done():
			case <-time.After(time.Until(c.Deadline())):
			}
		}
	}()

	return limited, func() { cancel(nil) }
}
