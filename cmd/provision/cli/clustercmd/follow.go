package clustercmd

import (
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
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
	board *session.View
}

// viewOf describes the work of a daemon for the screen.
func viewOf(d session.Daemon, title string, began time.Time, nodes []board.Node) session.View {
	if !d.Own() {
		title += ", in the daemon"
	}
	return session.View{Title: title, Began: began, Nodes: nodes, Lookup: session.LookupBy(d), Own: d.Own()}
}

// follow shows the events of work until it has ended. If ctx ends, the command's own daemon interrupts
// the work. Any other daemon continues it, and the error says how to see it again.
func follow(ctx context.Context, s *session.Session, d session.Daemon, w work) error {
	streaming := ctx
	if d.Own() {
		defer session.OutliveTerminal()()
		streaming = context.WithoutCancel(ctx) // the person sees where the interrupted work leaves each machine
	}
	labels := statuscmd.LabelsOf(s, d)
	stream := func(ctx context.Context, follow bool) error {
		w.events.Follow = follow
		return labels.StreamEvents(ctx, w.events, func(e api.Event) error {
			w.events.After = e.Seq
			if s.AsJSON && e.Run == "" && e.Node == "" { // such as a suspension. Scripts take the last event for the end of the work
				session.Say(s.ErrOut, "%s\n", e.Message)
				return nil
			}
			s.Tell(e.Event)
			return nil
		})
	}
	stop := session.InBackground(streaming, func(ctx context.Context) {
		for {
			err := stream(ctx, true)
			if clock.Sleep(ctx, statuscmd.WorkPoll) != nil {
				return
			}
			s.Log.Warn("cannot read events; retrying", "error", err)
		}
	})
	err := w.wait(ctx)
	stop()
	switch {
	case streaming.Err() != nil:
		return reportDetached(ctx, s, d, w)
	case err != nil:
		return err
	}
	if err := stream(streaming, false); err != nil { // the stream may have ended before the last events
		s.Log.Warn("cannot read the last events; see `provision events` later", "error", err)
	}
	return nil
}

// reportDetached asks the daemon once more, because the wait for a job is silent about a daemon that has gone away.
func reportDetached(ctx context.Context, s *session.Session, d session.Daemon, w work) error {
	const patience = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	if _, err := d.Planning(ctx); err != nil {
		return session.ExitWith(session.ExitInterrupted, fmt.Sprintf("detached: the daemon does not respond, so it is unknown whether %s continues. Check the daemon, and then `%s`",
			w.name, s.Flags.Propose("status")))
	}
	return session.ExitWith(session.ExitInterrupted, fmt.Sprintf("detached: %s continues in the daemon. Follow it with `%s` or `%s`, or stop it with `%s`",
		w.name, s.Flags.Propose("watch"), s.Flags.Propose("events", "--follow"), s.Flags.Propose("stop")))
}
