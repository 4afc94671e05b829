package source

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
)

// maxUnsettled is how often a reading is postponed because files change.
const maxUnsettled = 10

// Run follows the source until the context ends, and then returns nil. It reads the source at once,
// so that no change since Load is missed.
func (s *Source) Run(ctx context.Context) error {
	if !s.running.CompareAndSwap(false, true) {
		return fmt.Errorf("watch %s: it is already being watched: call Run once", s.name)
	}
	defer s.running.Store(false)
	pokes := make(chan struct{}, 1)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		return s.origin.watch(ctx, func() {
			select {
			case pokes <- struct{}{}:
			default:
			}
		})
	})
	group.Go(func() error {
		s.loop(ctx, pokes)
		return nil
	})
	return group.Wait()
}

// loop waits for the clock, for a change that has settled, or for Reload.
func (s *Source) loop(ctx context.Context, pokes <-chan struct{}) {
	quiet, longest := s.origin.settle()
	r := runner{Source: s}
	timer := time.NewTimer(0)
	defer timer.Stop()
	var first time.Time // of the changes that have not been read yet
	again := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.reload:
			again = true
			timer.Reset(0)
		case <-pokes:
			now := time.Now()
			if first.IsZero() {
				first = now
			}
			timer.Reset(min(quiet, first.Add(longest).Sub(now)))
		case <-timer.C:
			first = time.Time{}
			asked := s.asked.Load()
			wait := r.step(ctx, again)
			again = false
			if r.unsettled == 0 {
				s.answered.Store(asked)
			}
			s.mu.Lock()
			s.status.Next = time.Now().Add(wait)
			s.mu.Unlock()
			timer.Reset(wait)
		}
	}
}

// runner is the state of Run.
type runner struct {
	*Source
	told      *Refusal
	unsettled int
}

// step reads the source once, reports the result, and returns the wait before the next reading.
func (r *runner) step(ctx context.Context, again bool) time.Duration {
	generation, refusal := r.look(ctx, again)
	if ctx.Err() != nil {
		return r.origin.delay(0) // an interrupted reading means nothing
	}
	if refusal != nil && errors.Is(refusal, errUnsettled) && r.unsettled < maxUnsettled {
		r.unsettled++
		quiet, _ := r.origin.settle()
		return quiet
	}
	r.unsettled = 0
	switch {
	case generation != nil:
		r.told = nil
		r.options.Log.Info("new inventory generation", "source", r.name, "generation", generation.ID, "nodes", len(generation.Tree.Nodes), "warnings", len(generation.Warnings))
		r.options.OnGeneration(*generation)
	case refusal == nil:
		r.told = nil
	case r.told == nil || !r.told.same(refusal):
		r.told = refusal
		r.options.Log.Warn("the latest inventory was rejected, keeping the last good one", "source", r.name, "generation", refusal.ID, "reason", refusal.Reason, "error", refusal.Err)
		r.options.OnRefusal(*refusal)
	}
	if refusal == nil || refusal.Reason != Unreachable {
		return r.origin.delay(0) // a correction must not have to wait
	}
	return r.origin.delay(r.Status().Failures)
}
