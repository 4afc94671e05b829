package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// follower sends the events to one receiver.
type follower struct {
	sender *Sender
	to     *target
	log    *slog.Logger

	place *place // nil before it is read, and while this controller does not lead
	saved uint64 // place.Seq in the store
	// unsaved means that the last write of the place has failed.
	unsaved bool
	sentAt  time.Time
	// sentEarly has the events that were sent before the store could write them.
	sentEarly map[string]bool
	// complained means that a store that cannot be read was reported already.
	complained bool
}

// place is a receiver's position in the events. The store keeps it.
type place struct {
	// Seq is the number of the last event that was sent or skipped.
	Seq uint64 `json:"seq"`
	// Runs are the last runs whose end was sent, by cluster/site.
	Runs map[string]string `json:"runs"`
}

var (
	// errGone stops a receiver until the next start, because it answered that it does not exist any
	// more.
	errGone = errors.New("it returned 410: it wants no more messages")
	// errNotLeading means that another controller sends to the receiver now.
	errNotLeading = errors.New("this controller does not lead the site")
)

// markName is the name under which the place is stored. It contains a colon, which no cluster may
// have, so it differs from the marks of nodes.
func (f *follower) markName() string {
	return fmt.Sprintf("webhook:%s:%s", f.sender.opts.Site, f.to.name)
}

func (f *follower) run(ctx context.Context) error {
	for {
		err := f.look(ctx)
		switch {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // this is the normal end
		case errors.Is(err, errGone):
			f.log.Warn("the receiver gets nothing more until the daemon is restarted", "error", err)
			return nil
		case errors.Is(err, errNotLeading):
			f.place = nil // another leader may continue from there
		case err != nil && !f.complained:
			f.complained = true
			f.log.Error("events cannot be sent to the receiver now; retrying", "error", err)
		case err == nil:
			f.complained = false
		}
		if clock.Sleep(ctx, f.sender.opts.Poll) != nil {
			return nil //nolint:nilerr // it was asked to end
		}
	}
}

// look sends everything that has happened since the last call.
func (f *follower) look(ctx context.Context) error {
	if !f.sender.leads() {
		return errNotLeading
	}
	if f.place == nil {
		if err := f.begin(); err != nil {
			return err
		}
	}
	// The order matters. If a run is over, all its events are written by now.
	runs, err := f.sender.opts.Store.Runs()
	if err != nil {
		return err
	}
	if err := f.tellEvents(ctx); err != nil {
		return err
	}
	if err := f.tellUnstored(ctx); err != nil {
		return err
	}
	return f.tellRuns(ctx, runs)
}

// begin reads the receiver's place. A new receiver starts after the newest event.
func (f *follower) begin() error {
	marks, err := f.sender.opts.Store.Marks()
	if err != nil {
		return err
	}
	p := place{Runs: map[string]string{}}
	if mark, known := marks[f.markName()]; known {
		if err := json.Unmarshal([]byte(mark), &p); err != nil {
			return fmt.Errorf("read the cursor of the webhook %s: %w; rename it to start over", f.to.name, err)
		}
		f.place, f.saved = &p, p.Seq
		return nil
	}
	if p.Seq, err = f.sender.opts.Store.LastEvent(); err != nil {
		return err
	}
	runs, err := f.sender.opts.Store.Runs()
	if err != nil {
		return err
	}
	for _, run := range runs {
		if !run.Finished.IsZero() {
			p.Runs[runKey(run)] = run.ID
		}
	}
	f.place = &p
	return f.save()
}

func (f *follower) save() error {
	raw, err := json.Marshal(f.place)
	if err != nil {
		return fmt.Errorf("write the cursor of the webhook %s: %w", f.to.name, err)
	}
	err = f.sender.opts.Store.SetMarks(map[string]string{f.markName(): string(raw)})
	f.unsaved = err != nil
	if f.unsaved && f.sender.opts.Store.Writable() != nil {
		return nil //nolint:nilerr // a full disk must not hold messages up; a restart then sends some again, with the same id
	}
	if err != nil {
		return err
	}
	f.saved = f.place.Seq
	return nil
}

// saveAfter is how many events may be skipped before the place is stored.
const saveAfter = 1000

// tellEvents sends the events after the receiver's place.
func (f *follower) tellEvents(ctx context.Context) error {
	ours := sync.OnceValues(func() (func(cluster, node string) bool, error) { return f.ours(ctx) })
	var (
		batch  []item
		failed error
	)
	seen := f.place.Seq
	err := f.sender.opts.Store.EventsAfter(f.place.Seq, func(seq uint64, e store.Event) bool {
		if ctx.Err() != nil {
			return false
		}
		if f.to.wants(e) && !f.sentEarly[identify(e)] {
			mine, err := ours()
			if err != nil {
				failed = err
				return false
			}
			if e.Node == "" || mine(e.Cluster, e.Node) {
				batch = append(batch, item{event: &event{Seq: seq, Event: e}})
			}
		}
		seen = seq
		if f.full(batch) {
			failed = f.tell(ctx, batch, func(p *place) { p.Seq = seq })
			batch = nil
		}
		return failed == nil
	})
	if err = errors.Join(failed, err, ctx.Err()); err != nil {
		return err
	}
	if len(batch) > 0 {
		return f.tell(ctx, batch, func(p *place) { p.Seq = seen })
	}
	f.place.Seq = seen
	if f.unsaved || f.place.Seq-f.saved >= saveAfter {
		return f.save()
	}
	return nil
}

// tellUnstored sends the events that wait for the store. They are this site's, because this controller has made them.
func (f *follower) tellUnstored(ctx context.Context) error {
	var batch []item

	send := func() error {
		if err := f.deliver(ctx, batch); err != nil {
			return err
		}

		for _, sent := range batch {
			f.sentEarly[identify(sent.event.Event)] = true
		}

		batch = nil

		return nil
	}

	for _, e := range f.sender.opts.Store.Unstored() {
		if f.to.wants(e) && !f.sentEarly[identify(e)] {
			batch = append(batch, item{event: &event{Event: e}})
		}

		if f.full(batch) {
			if err := send(); err != nil {
				return err
			}
		}
	}

	if len(batch) == 0 {
		return nil
	}

	return send()
}

// identify returns what is the same for an event before and after it has got its number.
func identify(e store.Event) string { return item{event: &event{Event: e}}.id() }

// full reports whether to send a batch. A chat gets several items at once.
func (f *follower) full(batch []item) bool {
	if f.to.Format == FormatSlack {
		return len(batch) >= maxLines
	}
	return len(batch) > 0
}

// ours returns a function that selects the nodes of this site.
func (f *follower) ours(ctx context.Context) (func(cluster, node string) bool, error) {
	if o := f.sender.opts; o.Site != "" && o.Ours != nil {
		return o.Ours(ctx)
	}
	return func(string, string) bool { return true }, nil
}

// tellRuns sends the ends of runs. All events of these runs were sent before.
func (f *follower) tellRuns(ctx context.Context, runs []store.Run) error {
	for _, run := range runs {
		key := runKey(run)
		if run.Finished.IsZero() || f.place.Runs[key] == run.ID || run.Site != f.sender.opts.Site {
			continue
		}
		if !f.to.wantsCluster(run.Cluster) || !f.to.wantsRuns() {
			continue // it can be skipped again next time
		}
		nodes, err := f.sender.opts.Store.Status(run.Cluster)
		if err != nil {
			return err
		}
		if err := f.tell(ctx, []item{{finished: finishedOf(run, nodes)}}, func(p *place) { p.Runs[key] = run.ID }); err != nil {
			return err
		}
	}
	return nil
}

func runKey(run store.Run) string { return run.Cluster + "/" + run.Site }

// tell sends a batch until the receiver has accepted it or it is too old, and then stores the new
// place.
func (f *follower) tell(ctx context.Context, batch []item, told func(*place)) error {
	if f.to.Format == FormatSlack {
		addKinds(f.sender.opts.Store, batch)
	}
	if err := f.deliver(ctx, batch); err != nil {
		return err
	}
	told(f.place)
	return f.save()
}
