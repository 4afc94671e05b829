package session

import (
	"context"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Silence is how long nothing is printed before a line says that the run continues.
const Silence = 30 * time.Second

// heartbeat prints a line from time to time while a run has no events, so that a person sees that it
// continues.
type heartbeat struct {
	mu       sync.Mutex
	began    time.Time
	spoke    time.Time
	now      func() time.Time
	apply    func(store.Event)
	sentence func() string
}

// newHeartbeat returns the heartbeat of a run that began at the given time. It calls apply with each
// event, and sentence for a line about the state of the run.
func newHeartbeat(began time.Time, now func() time.Time, apply func(store.Event), sentence func() string) *heartbeat {
	return &heartbeat{began: began, spoke: now(), now: now, apply: apply, sentence: sentence}
}

// note takes an event that was printed.
func (h *heartbeat) note(e store.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.spoke = h.now()
	h.apply(e)
}

// text returns a line about the present state of the run.
func (h *heartbeat) text() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.sentence()
}

// due returns the line to print at that time, or "" if something was printed recently.
func (h *heartbeat) due(at time.Time) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at.Sub(h.spoke) < Silence {
		return ""
	}
	h.spoke = at
	return at.Local().Format(time.TimeOnly) + "  still running " + wording.Span(at.Sub(h.began)) + ": " + h.sentence()
}

// beat calls line with each line that is due, until ctx ends.
func (h *heartbeat) beat(ctx context.Context, ticks <-chan time.Time, line func(string)) {
	for {
		select {
		case <-ctx.Done():
			return
		case at := <-ticks:
			if text := h.due(at); text != "" {
				line(text)
			}
		}
	}
}
