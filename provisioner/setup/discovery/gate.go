package discovery

import (
	"context"
	"errors"
	"sync"
)

// errStopped means that the scan ended early, because several BMCs in a row refused the
// credentials.
var errStopped = errors.New("not queried: the scan was stopped")

// maxRefusals is how many refusals in a row end the scan.
const maxRefusals = 3

// gate limits log-ins with the same credentials. At the start, it allows as many at the same time
// as may be refused. Each success allows one more. So wrong credentials are tried only three times
// in the whole fleet, and right ones soon run on many BMCs. If accounts are central, 64 wrong
// log-ins at once would lock the account.
type gate struct {
	mu       sync.Mutex
	changed  chan struct{} // closed and replaced after each change
	inFlight int
	proven   int // successes since the last refusal
	refused  int // refusals in a row
	stopped  bool
}

func newGate() *gate { return &gate{changed: make(chan struct{})} }

// enter waits until another log-in is allowed. Every enter needs a leave.
func (g *gate) enter(ctx context.Context) error {
	for {
		g.mu.Lock()
		if g.stopped {
			g.mu.Unlock()
			return errStopped
		}
		if g.inFlight+g.refused < maxRefusals+g.proven {
			g.inFlight++
			g.mu.Unlock()
			return nil
		}
		changed := g.changed
		g.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// result is the result of a log-in.
type result int

const (
	accepted result = iota
	refused
	unknown // there was no answer about the credentials
)

// leave ends a log-in. It reports whether this one stopped the scan.
func (g *gate) leave(r result) (stops bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight--
	switch r {
	case accepted:
		g.proven++
		g.refused = 0
	case refused:
		g.proven = 0
		g.refused++
		stops = g.refused == maxRefusals
		g.stopped = g.stopped || stops
	case unknown:
	}
	close(g.changed)
	g.changed = make(chan struct{})
	return stops
}

// stop refuses all further log-ins.
func (g *gate) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped = true
	close(g.changed)
	g.changed = make(chan struct{})
}
