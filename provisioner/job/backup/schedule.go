package backup

import (
	"context"
	"errors"
	"sync"
	"time"
)

// ErrNoCluster means that a cluster is not installed yet, so that it has nothing to lose.
var ErrNoCluster = errors.New("the cluster is not installed")

const (
	firstRetry, longestRetry = time.Minute, 30 * time.Minute
	// relist is how soon snapshots are noticed that others have taken or deleted, and a cluster that was installed.
	relist = 5 * time.Minute
)

// Schedule takes a snapshot of one cluster whenever the newest scheduled one is an interval old. It stores nothing of its
// own, so a restart or a new leader neither skips nor repeats one.
type Schedule struct {
	// Interval is 0 if it only watches.
	Interval time.Duration
	// Newest returns the time of the newest snapshot, or the zero time.
	Newest func(context.Context) (time.Time, error)
	// Scheduled is like Newest for the snapshots from which the interval counts.
	Scheduled func(context.Context) (time.Time, error)
	// Take returns the time of a new one.
	Take func(context.Context) (time.Time, error)
	// Changed gets the first error after a success, and nil at the first success after an error.
	Changed func(error)

	mu     sync.Mutex
	status Status
	pause  time.Duration
}

// Status is what a Schedule knows.
type Status struct {
	// Newest is zero if there is no snapshot, or if the storage has never answered.
	Newest time.Time
	// Err is why the last attempt failed, and FailingSince the time of the first one that did.
	Err          error
	FailingSince time.Time
}

// Status may be called while Run runs.
func (s *Schedule) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Run returns when ctx ends.
func (s *Schedule) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-time.After(s.step(ctx)):
		case <-ctx.Done():
		}
	}
}

// step returns the time until the next one.
func (s *Schedule) step(ctx context.Context) time.Duration {
	newest, err := s.Newest(ctx)
	from := newest
	if err == nil && s.Interval > 0 && time.Since(newest) < s.Interval {
		from, err = s.Scheduled(ctx)
	}
	if err != nil {
		newest = s.Status().Newest
		from = newest
	}
	due := s.Interval > 0 && time.Since(from) >= s.Interval
	if err == nil && due {
		s.update(func(status *Status) { status.Newest = newest })
		var taken time.Time
		if taken, err = s.Take(ctx); err == nil {
			newest, from = taken, taken
		}
	}
	switch {
	case ctx.Err() != nil:
		return 0
	case err == nil:
		s.Succeeded(newest)
	case errors.Is(err, ErrOff):
		s.Succeeded(time.Time{})
		return relist
	case errors.Is(err, ErrNoCluster) && newest.IsZero():
		s.Succeeded(newest)
		return min(s.Interval, relist)
	case due || newest.IsZero(): // an outage between two snapshots does no harm
		return s.failed(err)
	}
	if s.Interval == 0 {
		return relist
	}
	return min(time.Until(from.Add(s.Interval)), relist)
}

// update returns the status before the change.
func (s *Schedule) update(change func(*Status)) Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.status
	change(&s.status)
	return before
}

// Succeeded notes the newest snapshot, which a command may have taken.
func (s *Schedule) Succeeded(newest time.Time) {
	if before := s.update(func(status *Status) { *status, s.pause = Status{Newest: newest}, 0 }); before.Err != nil {
		s.Changed(nil)
	}
}

func (s *Schedule) failed(err error) (pause time.Duration) {
	before := s.update(func(status *Status) {
		if status.Err == nil {
			status.FailingSince = time.Now().UTC()
		}
		status.Err, s.pause = err, min(max(2*s.pause, firstRetry), longestRetry)
		pause = s.pause
	})
	if before.Err == nil {
		s.Changed(err)
	}
	if s.Interval > 0 {
		return min(pause, s.Interval)
	}
	return pause
}
