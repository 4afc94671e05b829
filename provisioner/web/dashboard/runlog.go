package dashboard

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/state/store"
)

const (
	// maxRunEvents is how many events the page of a run shows.
	maxRunEvents = 500
	// clockSkew is how long after the end of a run its events are looked for, because controllers have their own clocks.
	clockSkew = time.Minute
)

// runLog is what the events say about a run. It is the only record of the nodes of an earlier run.
type runLog struct {
	Kind    string        // as it is stored
	Events  []store.Event // the newest first
	Earlier int           // events that are not in Events
	// Nodes has the last event of each node, those that need a person first.
	Nodes     []store.Event
	MoreNodes int
	// Static means that the run goes on, and that the page does not follow its events.
	Static bool
}

var errRunEnded = errors.New("the events of the job have ended")

func readRunLog(ctx context.Context, c Controller, run store.Past) (log runLog, err error) {
	log.Kind = run.Kind
	last := map[string]store.Event{}
	err = c.Events(ctx, run.After, false, func(_ uint64, e store.Event) error {
		if !run.Finished.IsZero() && e.Time.After(run.Finished.Add(clockSkew)) {
			return errRunEnded
		}
		if e.Run != run.ID || e.Cluster != run.Cluster || e.Progress != nil {
			return nil
		}
		if log.Events = append(log.Events, e); len(log.Events) > maxRunEvents {
			log.Events, log.Earlier = log.Events[1:], log.Earlier+1
		}
		// A hook that runs after a failure must not hide it.
		if before := last[e.Node]; e.Node != "" && (before.Error == "" || e.Error != "" || e.State != before.State) {
			last[e.Node] = e
		}
		return nil
	})
	if err != nil && !errors.Is(err, errRunEnded) {
		return log, err
	}
	slices.Reverse(log.Events)
	log.Nodes = slices.SortedFunc(maps.Values(last), func(a, b store.Event) int {
		return cmp.Or(cmp.Compare(slices.Index(groups, groupOf(a.State)), slices.Index(groups, groupOf(b.State))), cmp.Compare(a.Node, b.Node))
	})
	log.MoreNodes = max(0, len(log.Nodes)-pageSize)
	log.Nodes = log.Nodes[:len(log.Nodes)-log.MoreNodes]
	return log, nil
}
