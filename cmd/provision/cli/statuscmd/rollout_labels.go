package statuscmd

import (
	"context"
	"sync"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// stateLabels reads nodes and events with their states in the words of their kind of rollout. They only name their run,
// so the kind comes from the history. Output for programs keeps the stored states.
type stateLabels struct {
	s *session.Session
	d session.Daemon

	mu    sync.Mutex
	kinds map[string]string // by run

	entered map[turn]string // the first message in the current state; only the stream uses it
}

// turn is the part of one node in a run.
type turn struct{ run, node string }

// LabelsOf returns a reader of the daemon's nodes and events that words each state for its kind of rollout.
func LabelsOf(s *session.Session, d session.Daemon) *stateLabels {
	return &stateLabels{s: s, d: d, kinds: map[string]string{}, entered: map[turn]string{}}
}

// of returns the label of a state in a run, or the state itself if the history does not have the run.
func (l *stateLabels) of(ctx context.Context, run, state, message string) string {
	if l.s.AsJSON {
		return state
	}
	if !kinds.HasLabels(state) {
		return kinds.Kind{}.Label(state, message)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, asked := l.kinds[run]; !asked {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), workSilence) // an event that was read is still shown
		defer cancel()
		history, err := l.d.History(ctx, l.s.Flags.Cluster)
		if err != nil {
			l.s.Log.Info("cannot read the history, so stored states are shown", "run", run, "error", err)
		}
		l.kinds[run] = ""
		for _, past := range history {
			l.kinds[past.ID] = past.Kind
		}
	}
	return kinds.Of(l.kinds[run]).Label(state, message)
}

func (l *stateLabels) nodes(ctx context.Context) ([]store.Node, error) {
	nodes, err := l.d.Nodes(ctx, l.s.Flags.Cluster)
	for i, n := range nodes {
		nodes[i].State = l.of(ctx, n.Run, n.State, n.Message)
	}
	return nodes, err
}

func (l *stateLabels) StreamEvents(ctx context.Context, o api.StreamOptions, visit func(api.Event) error) error {
	return l.d.StreamEvents(ctx, o, func(e api.Event) error {
		e.Event = l.labelEvent(ctx, e.Event)
		return visit(e)
	})
}

// labelEvent keeps a label while the node stays in its state, because only the first message says how it got there.
func (l *stateLabels) labelEvent(ctx context.Context, e store.Event) store.Event {
	key := turn{e.Run, e.Node}
	before := l.entered[key]
	if e.State != e.Previous || e.State == string(lifecycle.Pending) { // a stopped node may wait for its turn again
		l.entered[key] = e.Message
	}
	e.State = l.of(ctx, e.Run, e.State, l.entered[key])
	e.Previous = l.of(ctx, e.Run, e.Previous, before)
	return e
}
