package statuscmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// WatchCommand returns `provision watch`, which shows the nodes on a live board.
func WatchCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "watch",
		Short: "Watch the nodes on a live board",
		Long: `watch shows every node on a board. It uses the daemon of this host or of --server, or a
run that is in progress here. Any number of people may watch. q or Ctrl-C stops
watching; the work continues. Without a terminal, it prints each new event on a line.` + session.ExitOfState,
		Example: `  provision watch --cluster k8s-prod`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return watch(cmd.Context(), a) },
	}
}

// Watched says where the nodes and events on a board come from: a daemon, a run, or a shared state.
type Watched struct {
	title    string
	began    time.Time
	Nodes    func(ctx context.Context) ([]store.Node, error)
	Holds    func(ctx context.Context) ([]store.Hold, error)
	events   func(ctx context.Context, o api.StreamOptions, visit func(api.Event) error) error
	lookup   func(ctx context.Context, cluster, node string) ([]board.Fact, error)
	jobs     func(ctx context.Context) ([]api.Job, error)         // nil if the jobs are unknown
	upgrades func(ctx context.Context) ([]api.UpgradeInfo, error) // nil if jobs is
	// former has the jobs that had ended before the watching began.
	former map[string]bool
	// over returns true when nothing more can happen. If it is nil, that is never the case.
	over func(ctx context.Context) bool
}

func watch(ctx context.Context, a *session.App) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	picked, err := a.Picked(s.Config)
	if err != nil {
		return err
	}
	return s.WithDaemon(ctx, session.Need{Duty: daemon.Reads}, func(ctx context.Context, d session.Daemon) (err error) {
		w := Watched{title: watchTitle(s, "the shared state"), began: time.Now()}
		if !d.Own() {
			if w, err = watchedBy(ctx, s, d.Remote); err != nil {
				return err
			}
		} else if !s.Config.SharesState() {
			return session.ExitWith(session.ExitFailed, "there is no daemon and no job to watch: `provision status` shows the last known states")
		}
		labels := LabelsOf(s, d)
		w.Nodes, w.Holds, w.events, w.lookup = labels.nodes, d.Holds, labels.StreamEvents, session.LookupBy(d)
		w = w.withWaiting()
		return watchAll(ctx, s, w.only(picked))
	})
}

// only leaves out the nodes that were not picked.
func (w Watched) only(picked func(cluster, node string) bool) Watched {
	nodes, events := w.Nodes, w.events
	w.Nodes = func(ctx context.Context) ([]store.Node, error) {
		all, err := nodes(ctx)
		return slices.DeleteFunc(all, func(n store.Node) bool { return !picked(n.Cluster, n.Name) }), err
	}
	w.events = func(ctx context.Context, o api.StreamOptions, visit func(api.Event) error) error {
		return events(ctx, o, func(e api.Event) error {
			if !picked(e.Cluster, e.Node) {
				return nil
			}
			return visit(e)
		})
	}
	return w
}

func watchTitle(s *session.Session, source string) string {
	if s.Flags.Cluster == "" {
		return "watching " + source
	}
	return s.Flags.Cluster + ", watching " + source
}

// watchedBy returns what a daemon, or the run of a command, shows.
func watchedBy(ctx context.Context, s *session.Session, remote *client.Client) (Watched, error) {
	runs, err := remote.Runs(ctx)
	if err != nil {
		return Watched{}, err
	}
	w := Watched{title: watchTitle(s, "the daemon"), began: time.Now(), former: map[string]bool{}, upgrades: remote.Upgrades}
	if i := slices.IndexFunc(runs, func(r api.RunInfo) bool { return r.Attended }); i >= 0 {
		w.title, w.over = "a command on "+runs[i].Cluster+", watching", func(ctx context.Context) bool { return !remote.Available(ctx) }
	}
	w.jobs = func(ctx context.Context) ([]api.Job, error) { return remote.Jobs(ctx, s.Flags.Cluster) }
	jobs, err := w.jobs(ctx)
	for _, j := range jobs {
		w.former[j.ID] = j.Outcome != store.PastRunning
	}
	if work := workOf(jobs, w.former); work.Title != "" {
		w.title, w.began = work.Title, work.Began
	}
	return w, err
}

// errOver is returned when the run that somebody watches has ended.
var errOver = errors.New("the watched process has exited")

// watchAll shows the nodes and their events until the person stops it.
func watchAll(ctx context.Context, s *session.Session, w Watched) error {
	events, last, err := eventsSoFar(ctx, s, w)
	if err != nil {
		return err
	}
	nodes, err := w.Nodes(ctx)
	if err != nil {
		return err
	}
	v := session.View{Title: w.title, Began: w.began, Nodes: make([]board.Node, 0, len(nodes)), Events: events, Lookup: w.lookup}
	for _, n := range nodes {
		v.Nodes = append(v.Nodes, session.RecordedRow(n))
	}
	err = s.Showing(ctx, v, func(ctx context.Context) error {
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)
		if w.over != nil {
			go whenOver(ctx, w.over, end)
		}
		go FollowWork(ctx, s, w)
		err := w.events(ctx, api.StreamOptions{After: last, Follow: true, Cluster: s.Flags.Cluster}, func(e api.Event) error {
			s.Tell(e.Event)
			return nil
		})
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	})
	switch {
	case errors.Is(err, errOver):
		session.Say(s.ErrOut, "the job has finished: `provision status` shows the result\n")
		return nil
	case errors.Is(err, context.Canceled):
		return nil // the person has stopped watching
	}
	return err
}

// eventsSoFar returns the newest of the events that exist already, and the number of the last one.
func eventsSoFar(ctx context.Context, s *session.Session, w Watched) (events []store.Event, last uint64, err error) {
	err = w.events(ctx, api.StreamOptions{Cluster: s.Flags.Cluster}, func(e api.Event) error {
		last = e.Seq
		if len(events) == 2*maxHistory {
			events = append(events[:0], events[maxHistory:]...)
		}
		events = append(events, e.Event)
		return nil
	})
	return events, last, err
}

// maxHistory is the minimum number of earlier events that are kept for the board, if there are so many.
const maxHistory = 20_000

// overPoll is how often whenOver asks.
const overPoll = time.Second

// whenOver calls end with errOver as soon as over returns true.
func whenOver(ctx context.Context, over func(context.Context) bool, end context.CancelCauseFunc) {
	err := wait.PollUntilContextCancel(ctx, overPoll, false, func(ctx context.Context) (bool, error) {
		return over(ctx) && ctx.Err() == nil, nil
	})
	if err == nil {
		end(errOver)
	}
}
