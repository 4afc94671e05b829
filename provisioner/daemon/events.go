package daemon

import (
	"context"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/pace"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// eventPoll is the time between two searches for events of other controllers in the store.
const eventPoll = 2 * time.Second

// eventLog stores the events of the daemon, and passes them on to those who follow them.
type eventLog struct {
	*environment
	jobs *jobTable
	pace pace.Learner

	mu     sync.Mutex
	stored chan struct{} // closed and replaced when an event was stored
}

// published gets every event of this daemon after it was stored, and wakes its readers.
func (ev *eventLog) published(e store.Event) {
	ev.pace.Event(e)
	ev.countReboot(e)
	if j := ev.jobs.findJob(e.Run); j != nil {
		if install, ok := j.op.(*installOp); ok {
			install.enlistedOnce.Do(func() { close(install.enlisted) })
		}
	}
	ev.wakeReaders()
}

// wakeReaders tells those who follow the events that there is a new one.
func (ev *eventLog) wakeReaders() {
	ev.mu.Lock()
	defer ev.mu.Unlock()
	close(ev.stored)
	ev.stored = make(chan struct{})
}

// Events calls visit for every event after a sequence number. If follow is true, it also waits for new
// events, until ctx ends or visit fails. It reads from the store, so a slow reader does not delay
// others.
func (d *Daemon) Events(ctx context.Context, after uint64, follow bool, visit func(seq uint64, e store.Event) error) error {
	if !follow {
		return d.opts.Store.Replay(ctx, after, visit)
	}
	return d.opts.Store.Follow(ctx, after, store.News{Next: d.events.nextStored, Poll: eventPoll}, visit)
}

// nextStored returns a channel that is closed when this daemon has stored its next event.
func (ev *eventLog) nextStored() <-chan struct{} {
	ev.mu.Lock()
	defer ev.mu.Unlock()
	return ev.stored
}

// announce stores an event about a whole cluster.
func (ev *eventLog) announce(cluster, run string, state lifecycle.State, text string, err error) {
	ev.tell(store.Event{Run: run, Cluster: cluster, State: string(state), Message: text, Error: fault.Text(err)})
}

func (ev *eventLog) tell(e store.Event) {
	e.Time = time.Now().UTC()
	if err := ev.opts.Store.TellOrKeep(e); err != nil {
		ev.opts.Log.Error("an event could not be stored", "cluster", e.Cluster, "event", e.Message, "error", err)
		return
	}
	ev.published(e)
}
