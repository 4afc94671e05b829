package cli

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func watchCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "watch",
		Short: "Watch the nodes on a live board",
		Long: `watch shows every node on a board. It uses the daemon of this host or of --server, or a
run that is in progress here. Any number of people may watch. q or Ctrl-C stops
watching; the work continues. Without a terminal, it prints each new event on a line.` + exitOfState,
		Example: `  provision watch --cluster k8s-prod`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.watch(cmd.Context()) },
	}
}

// watched says where the nodes and events on a board come from: a daemon, a run, or a shared state.
type watched struct {
	title    string
	began    time.Time
	nodes    func(ctx context.Context) ([]store.Node, error)
	holds    func(ctx context.Context) ([]store.Hold, error)
	events   func(ctx context.Context, o api.StreamOptions, visit func(api.Event) error) error
	lookup   func(ctx context.Context, cluster, node string) ([]board.Fact, error)
	jobs     func(ctx context.Context) ([]api.Job, error)         // nil if the jobs are unknown
	upgrades func(ctx context.Context) ([]api.UpgradeInfo, error) // nil if jobs is
	// former has the jobs that had ended before the watching began.
	former map[string]bool
	// over returns true when nothing more can happen. If it is nil, that is never the case.
	over func(ctx context.Context) bool
}

func (a *app) watch(ctx context.Context) error {
	s, err := a.open()
	if err != nil {
		return err
	}
	picked, err := a.picked(s.config)
	if err != nil {
		return err
	}
	return s.withDaemon(ctx, need{duty: daemon.Reads}, func(ctx context.Context, d daemonClient) (err error) {
		w := watched{title: s.watchTitle("the shared state"), began: time.Now()}
		if !d.own() {
			if w, err = s.watchedBy(ctx, d.remote); err != nil {
				return err
			}
		} else if !s.config.SharesState() {
			return &statusError{exitFailed, "there is no daemon and no job to watch: `provision status` shows the last known states"}
		}
		labels := s.labelsOf(d)
		w.nodes, w.holds, w.events, w.lookup = labels.nodes, d.Holds, labels.streamEvents, lookupBy(d)
		w = w.withWaiting()
		return s.watchAll(ctx, w.only(picked))
	})
}

// only leaves out the nodes that were not picked.
func (w watched) only(picked func(cluster, node string) bool) watched {
	nodes, events := w.nodes, w.events
	w.nodes = func(ctx context.Context) ([]store.Node, error) {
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

func (s *session) watchTitle(source string) string {
	if s.flags.cluster == "" {
		return "watching " + source
	}
	return s.flags.cluster + ", watching " + source
}

// watchedBy returns what a daemon, or the run of a command, shows.
func (s *session) watchedBy(ctx context.Context, remote *client.Client) (watched, error) {
	runs, err := remote.Runs(ctx)
	if err != nil {
		return watched{}, err
	}
	w := watched{title: s.watchTitle("the daemon"), began: time.Now(), former: map[string]bool{}, upgrades: remote.Upgrades}
	if i := slices.IndexFunc(runs, func(r api.RunInfo) bool { return r.Attended }); i >= 0 {
		w.title, w.over = "a command on "+runs[i].Cluster+", watching", func(ctx context.Context) bool { return !remote.Available(ctx) }
	}
	w.jobs = func(ctx context.Context) ([]api.Job, error) { return remote.Jobs(ctx, s.flags.cluster) }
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
func (s *session) watchAll(ctx context.Context, w watched) error {
	events, last, err := s.eventsSoFar(ctx, w)
	if err != nil {
		return err
	}
	nodes, err := w.nodes(ctx)
	if err != nil {
		return err
	}
	v := view{title: w.title, began: w.began, nodes: make([]board.Node, 0, len(nodes)), events: events, lookup: w.lookup}
	for _, n := range nodes {
		v.nodes = append(v.nodes, recordedRow(n))
	}
	err = s.showing(ctx, v, func(ctx context.Context) error {
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)
		if w.over != nil {
			go whenOver(ctx, w.over, end)
		}
		go s.followWork(ctx, w)
		err := w.events(ctx, api.StreamOptions{After: last, Follow: true, Cluster: s.flags.cluster}, func(e api.Event) error {
			s.tell(e.Event)
			return nil
		})
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	})
	switch {
	case errors.Is(err, errOver):
		say(s.errOut, "the job has finished: `provision status` shows the result\n")
		return nil
	case errors.Is(err, context.Canceled):
		return nil // the person has stopped watching
	}
	return err
}

// eventsSoFar returns the newest of the events that exist already, and the number of the last one.
func (s *session) eventsSoFar(ctx context.Context, w watched) (events []store.Event, last uint64, err error) {
	err = w.events(ctx, api.StreamOptions{Cluster: s.flags.cluster}, func(e api.Event) error {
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
