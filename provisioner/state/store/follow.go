package store

import (
	"context"
	"time"
)

// News says how a follower learns of new events.
type News struct {
	// Next returns a channel that is closed with the next event of this process. It is called
	// before each reading. It may be nil.
	Next func() <-chan struct{}
	// Poll is how often the state is read for events of other processes.
	Poll time.Duration
}

// Follow calls visit with every event after a number, in order, and continues with new ones until
// ctx ends or visit returns an error. It returns that error. visit may take its time, because it
// blocks nobody else.
func (s *Store) Follow(ctx context.Context, after uint64, news News, visit func(seq uint64, e Event) error) error {
	for {
		var next <-chan struct{}
		if news.Next != nil {
			next = news.Next()
		}
		last, err := s.visitAfter(ctx, after, visit)
		if err != nil {
			return err
		}
		after = last
		timer := time.NewTimer(news.Poll)
		select {
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		case <-next:
			timer.Stop()
		case <-timer.C:
		}
	}
}

// Replay is like Follow, but ends after the newest event.
func (s *Store) Replay(ctx context.Context, after uint64, visit func(seq uint64, e Event) error) error {
	_, err := s.visitAfter(ctx, after, visit)
	return err
}

// visitAfter returns the number of the last visited event, or after.
func (s *Store) visitAfter(ctx context.Context, after uint64, visit func(seq uint64, e Event) error) (uint64, error) {
	var failed error
	err := s.EventsAfter(after, func(seq uint64, e Event) bool {
		if failed = ctx.Err(); failed == nil {
			failed = visit(seq, e)
		}
		if failed == nil {
			after = seq
		}
		return failed == nil
	})
	switch {
	case ctx.Err() != nil:
		return after, ctx.Err()
	case failed != nil:
		return after, failed
	}
	return after, err
}
