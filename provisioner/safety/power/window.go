package power

import (
	"container/list"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

// Limits limits the power-ons of the fleet, because of the circuit breakers of the racks (I10).
type Limits struct {
	// Parallel is how many nodes may be powered on in one Window. The minimum is 1.
	Parallel int
	// Window is the length of the time window. With 0 there is no limit.
	Window time.Duration
	// Jitter is the maximum random delay of a power-on. It keeps fans from starting at the same
	// moment, and does not make the window longer.
	Jitter time.Duration
	// PerChassis and PerRack limit the power-ons in one Window among the nodes of one chassis, and
	// among the nodes with the same value of RackLabel. With 0 there is no limit.
	PerChassis, PerRack int
	RackLabel           string
}

// Steady returns the same limits without jitter.
func (p Limits) Steady() Limits {
	p.Jitter = 0
	return p
}

// Group is a set of nodes. At most Limit of them are powered on in one window.
type Group struct {
	Name  string
	Limit int
}

// Window limits the power-ons in every period of the length limits.Window, for all nodes and
// for each group. The node that has waited longest goes first, unless one of its groups is full.
// Because past admissions are counted, a burst after a quiet time is not larger than any other.
type Window struct {
	mu      sync.Mutex
	limits  Limits
	recent  []time.Time            // admissions in the last window, oldest first
	grouped map[string][]time.Time // the same, by group
	waiting *list.List             // of *powerTurn, in order of arrival
	wakeup  *time.Timer            // calls admit when the next place may be free; nil before the first wait
}

// powerTurn is a node that waits.
type powerTurn struct {
	groups   []Group
	admitted chan struct{}
	// delay is the jitter. Only a node that finds a free place has one. The others take over places
	// that are spread out already.
	delay time.Duration
}

// NewWindow makes a window without any admissions.
func NewWindow(limits Limits) *Window {
	limits.Parallel = max(limits.Parallel, 1)
	return &Window{limits: limits, grouped: map[string][]time.Time{}, waiting: list.New()}
}

// SetLimits replaces the limits, also for nodes that already wait. The limits of their groups stay
// the same.
func (w *Window) SetLimits(limits Limits) {
	limits.Parallel = max(limits.Parallel, 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.limits = limits
	w.admit(time.Now())
}

// Wait blocks until one more power-on is allowed in all of the groups, and counts it.
func (w *Window) Wait(ctx context.Context, groups ...Group) error {
	turn := &powerTurn{groups: groups, admitted: make(chan struct{})}
	w.mu.Lock()
	now := time.Now()
	w.admit(now)
	if w.limits.Jitter > 0 && w.free(w.recent, w.limits.Parallel) && w.groupsFree(groups) {
		turn.delay = rand.N(w.limits.Jitter) //nolint:gosec // it spreads load, and protects no secret
	}
	place := w.waiting.PushBack(turn)
	w.admit(now)
	w.mu.Unlock()
	select {
	case <-turn.admitted:
	case <-ctx.Done():
		w.mu.Lock()
		w.waiting.Remove(place)
		w.mu.Unlock()
		return ctx.Err()
	}
	if turn.delay == 0 {
		return ctx.Err()
	}
	return clock.Sleep(ctx, turn.delay)
}

// Free reports whether a node of these groups would be admitted without waiting.
func (w *Window) Free(groups ...Group) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expire(time.Now())
	return w.waiting.Len() == 0 && w.free(w.recent, w.limits.Parallel) && w.groupsFree(groups)
}

// Note counts a power-on that another process did at this time.
func (w *Window) Note(at time.Time, groups ...Group) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if at.After(now) { // it was noted before the clock was set back
		at = now
	}
	if now.Sub(at) >= w.limits.Window {
		return
	}
	w.count(at, groups)
}

// count takes a place in the window and in each group.
func (w *Window) count(at time.Time, groups []Group) {
	w.recent = insertTime(w.recent, at)
	for _, g := range groups {
		w.grouped[g.Name] = insertTime(w.grouped[g.Name], at)
	}
}

func insertTime(times []time.Time, at time.Time) []time.Time {
	i, _ := slices.BinarySearchFunc(times, at, time.Time.Compare)
	return slices.Insert(times, i, at)
}

// admit admits every node that may go now. For the others, it sets the timer to when the next place
// is free.
func (w *Window) admit(now time.Time) {
	w.expire(now)
	for e := w.waiting.Front(); e != nil && w.free(w.recent, w.limits.Parallel); {
		next := e.Next()
		if turn, ok := e.Value.(*powerTurn); ok && w.groupsFree(turn.groups) {
			w.waiting.Remove(e)
			w.count(now.Add(turn.delay), turn.groups)
			close(turn.admitted)
		}
		e = next
	}
	if w.waiting.Len() == 0 || len(w.recent) == 0 {
		return
	}
	// The oldest admission is the first to free a place, in all groups.
	delay := w.recent[0].Add(w.limits.Window).Sub(now)
	if w.wakeup == nil {
		w.wakeup = time.AfterFunc(delay, w.wake)
		return
	}
	w.wakeup.Reset(delay)
}

func (w *Window) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.admit(time.Now())
}

// expire removes admissions that no longer count.
func (w *Window) expire(now time.Time) {
	expired := func(at time.Time) bool { return now.Sub(at) >= w.limits.Window }
	w.recent = slices.DeleteFunc(w.recent, expired)
	for name, times := range w.grouped {
		if times = slices.DeleteFunc(times, expired); len(times) == 0 {
			delete(w.grouped, name)
		} else {
			w.grouped[name] = times
		}
	}
}

func (w *Window) free(recent []time.Time, limit int) bool {
	return w.limits.Window <= 0 || limit <= 0 || len(recent) < limit
}

func (w *Window) groupsFree(groups []Group) bool {
	for _, g := range groups {
		if !w.free(w.grouped[g.Name], g.Limit) {
			return false
		}
	}
	return true
}
