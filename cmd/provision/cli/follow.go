package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// work is a job that a daemon has begun.
type work struct {
	// lead replaces all other fields for work that consists of several jobs, which it follows itself.
	lead   func(context.Context) error
	name   string // for messages
	events api.StreamOptions
	// wait returns when the work has ended.
	wait func(context.Context) error
	// board is nil if runJob shows the events as lines.
	board *view
}

// viewOf describes the work of a daemon for the screen.
func viewOf(d daemonClient, title string, began time.Time, nodes []board.Node) view {
	if !d.own() {
		title += ", in the daemon"
	}
	return view{title: title, began: began, nodes: nodes, lookup: lookupBy(d), own: d.own()}
}

// follow shows the events of work until it has ended. If ctx ends, the command's own daemon interrupts
// the work. Any other daemon continues it, and the error says how to see it again.
func (s *session) follow(ctx context.Context, d daemonClient, w work) error {
	streaming := ctx
	if d.own() {
		defer outliveTerminal()()
		streaming = context.WithoutCancel(ctx) // the person sees where the interrupted work leaves each machine
	}
	labels := s.labelsOf(d)
	stream := func(ctx context.Context, follow bool) error {
		w.events.Follow = follow
		return labels.streamEvents(ctx, w.events, func(e api.Event) error {
			w.events.After = e.Seq
			if s.asJSON && e.Run == "" && e.Node == "" { // such as a suspension. Scripts take the last event for the end of the work
				say(s.errOut, "%s\n", e.Message)
				return nil
			}
			s.tell(e.Event)
			return nil
		})
	}
	stop := inBackground(streaming, func(ctx context.Context) {
		for {
			err := stream(ctx, true)
			if clock.Sleep(ctx, workPoll) != nil {
				return
			}
			s.log.Warn("cannot read events; retrying", "error", err)
		}
	})
	err := w.wait(ctx)
	stop()
	switch {
	case streaming.Err() != nil:
		return s.reportDetached(ctx, d, w)
	case err != nil:
		return err
	}
	if err := stream(streaming, false); err != nil { // the stream may have ended before the last events
		s.log.Warn("cannot read the last events; see `provision events` later", "error", err)
	}
	return nil
}

// reportDetached asks the daemon once more, because the wait for a job is silent about a daemon that has gone away.
func (s *session) reportDetached(ctx context.Context, d daemonClient, w work) error {
	const patience = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	if _, err := d.Planning(ctx); err != nil {
		return &statusError{exitInterrupted, fmt.Sprintf("detached: the daemon does not respond, so it is unknown whether %s continues. Check the daemon, and then `%s`",
			w.name, s.flags.propose("status"))}
	}
	return &statusError{exitInterrupted, fmt.Sprintf("detached: %s continues in the daemon. Follow it with `%s` or `%s`, or stop it with `%s`",
		w.name, s.flags.propose("watch"), s.flags.propose("events", "--follow"), s.flags.propose("stop"))}
}

// tell shows an event: as data with -o json or yaml, otherwise on the board or as a short line.
func (s *session) tell(e store.Event) {
	s.telling.Lock()
	defer s.telling.Unlock()
	if s.asJSON {
		_ = s.printItem(e) // the work on machines continues without a reader
		return
	}
	if s.screen.shows(e) {
		return
	}
	text := e.Message
	if e.Error != "" {
		text += ": " + e.Error
	}
	s.screen.withoutProgress(func() {
		say(s.out, "%s  %-16s %-12s %s\n", e.Time.Local().Format(time.TimeOnly), cmp.Or(e.Node, e.Cluster), cmp.Or(e.Health, e.State), indented(text))
	})
}
