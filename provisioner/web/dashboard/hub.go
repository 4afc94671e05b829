package dashboard

import (
	"context"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// hub tells live pages that there are new events. It reads the events once for all pages, and only
// while there is a live page. It does not pass the events on, because each page reads the new state
// itself.
type hub struct {
	control Controller

	mu          sync.Mutex
	subscribers map[*subscriber]struct{}
	stop        context.CancelFunc // ends follow; nil without subscribers
	ended       chan struct{}      // closed when the last follow has ended
	last        uint64             // number of the newest known event
}

// subscriber is a live page. news has an element if there was an event since the page last looked.
type subscriber struct {
	cluster, node string
	news          chan struct{}
}

// followPause is the pause after follow has failed.
const followPause = time.Second

func newHub(c Controller) *hub { return &hub{control: c, subscribers: map[*subscriber]struct{}{}} }

// subscribe subscribes a page to the events of a cluster and a node. Empty names mean all. leave
// must be called.
func (h *hub) subscribe(ctx context.Context, cluster, node string) (s *subscriber, leave func()) {
	s = &subscriber{cluster: cluster, node: node, news: make(chan struct{}, 1)}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers[s] = struct{}{}
	if h.stop == nil {
		// follow outlives this page, and ends with the last one.
		following, cancel := context.WithCancel(context.WithoutCancel(ctx))
		before, ended := h.ended, make(chan struct{})
		h.stop, h.ended = cancel, ended
		go h.follow(following, before, ended)
	}
	return s, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.subscribers, s)
		if len(h.subscribers) == 0 && h.stop != nil {
			h.stop()
			h.stop = nil
		}
	}
}

// follow reads the events until ctx ends. It first waits for the follow before it.
func (h *hub) follow(ctx context.Context, before, ended chan struct{}) {
	defer close(ended)
	if before != nil {
		<-before
	}
	h.mu.Lock()
	after := h.last
	h.mu.Unlock()
	if after == 0 {
		after = h.startOfNewestRun(ctx)
	}
	for ctx.Err() == nil {
		_ = h.control.Events(ctx, after, true, func(seq uint64, e store.Event) error {
			after = seq
			h.notify(seq, e)
			return ctx.Err()
		})
		_ = clock.Sleep(ctx, followPause)
	}
}

// startOfNewestRun returns the number of the event before the newest run. Older events need not be
// read.
func (h *hub) startOfNewestRun(ctx context.Context) (after uint64) {
	runs, err := h.control.Runs(ctx)
	if err != nil {
		return 0
	}
	for _, r := range runs {
		after = max(after, r.After)
	}
	return after
}

// notify tells the subscribers of an event, without waiting for them.
func (h *hub) notify(seq uint64, e store.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last = seq
	for s := range h.subscribers {
		if s.cluster != "" && s.cluster != e.Cluster || s.node != "" && s.node != e.Node {
			continue
		}
		select {
		case s.news <- struct{}{}:
		default: // the page has not looked since the last event
		}
	}
}
