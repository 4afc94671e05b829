package daemon

import (
	"context"
	"time"

	"github.com/talos-provision/provision/internal/util/fault"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
)

// eventPoll is the time between two searches for events of other controllers in the store.
const eventPoll = 2 * time.Second

// published gets every event of this daemon after it was stored, and wakes its readers.
func (d *Daemon) published(e store.Event) {
	d.pace.Event(e)
	d.countReboot(e)
	d.mu.Lock()
	defer d.mu.Unlock()
	if j := d.jobs[e.Run]; j != nil {
		if install, ok := j.op.(*installOp); ok {
			install.enlistedOnce.Do(func() { close(install.enlisted) })
		}
	}
	d.wakeReaders()
}

// wakeReaders tells those who follow the events that there is a new one. The caller holds d.mu.
func (d *Daemon) wakeReaders() {
	close(d.stored)
	d.stored = make(chan struct{})
}

// Events calls visit for every event after a sequence number. If follow is true, it also waits for new
// events, until ctx ends or visit fails. It reads from the store, so a slow reader does not delay
// others.
func (d *Daemon) Events(ctx context.Context, after uint64, follow bool, visit func(seq uint64, e store.Event) error) error {
	if !follow {
		return d.opts.Store.Replay(ctx, after, visit)
	}
	return d.opts.Store.Follow(ctx, after, store.News{Next: d.nextStored, Poll: eventPoll}, visit)
}

// nextStored returns a channel that is closed when this daemon has stored its next event.
func (d *Daemon) nextStored() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stored
}

// announce stores an event about a whole cluster.
func (d *Daemon) announce(cluster, run string, state lifecycle.State, text string, err error) {
	d.tell(store.Event{Run: run, Cluster: cluster, State: string(state), Message: text, Error: fault.Text(err)})
}

func (d *Daemon) tell(e store.Event) {
	e.Time = time.Now().UTC()
	if err := d.opts.Store.Tell(e); err != nil {
		d.opts.Log.Error("an event could not be stored", "cluster", e.Cluster, "event", e.Message, "error", err)
		return
	}
	d.published(e)
}
