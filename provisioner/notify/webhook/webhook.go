// Package webhook sends messages about nodes and runs to receivers over HTTP. The events in the
// state store are the queue. The store also keeps each receiver's position, so that no message is
// lost after a restart or a change of the leader, and no run waits for a receiver. Receivers get
// messages in order. A message may arrive twice with the same id.
package webhook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// Store is the part of the state store that this package needs. *store.Store implements it.
type Store interface {
	EventsAfter(after uint64, visit func(seq uint64, e store.Event) bool) error
	// Unstored returns the events that the store could not write yet.
	Unstored() []store.Event
	Writable() error
	LastEvent() (uint64, error)
	Runs() ([]store.Run, error)
	History(cluster string) ([]store.Past, error)
	Status(cluster string) ([]store.Node, error)
	Marks() (map[string]string, error)
	SetMarks(marks map[string]string) error
	// MayServe returns nil while this controller leads the site.
	MayServe(site string) error
}

// Options configure a Sender. Store and Receivers are required.
type Options struct {
	Store     Store
	Receivers []Receiver
	// Site is the site of this controller. Only its leader sends messages, and only about runs and
	// nodes of this site. "" means all.
	Site string
	// Ours returns a function that reports whether a node belongs to this site. It is called for
	// every reading of the events. nil means all nodes. It is not called without a Site.
	Ours func(ctx context.Context) (func(cluster, node string) bool, error)
	// OnAttempt is called after every attempt with its result and duration. It may be nil.
	OnAttempt func(o Outcome, took time.Duration)
	// Log receives messages that could not be sent. nil discards them. It never contains a secret
	// or the path of a URL.
	Log *slog.Logger

	// Poll is how often the store is read. 0 means one second.
	Poll time.Duration
	// FirstPause and MostPause limit the pause between two attempts, which doubles each time. 0
	// means one second and five minutes.
	FirstPause, MostPause time.Duration
	// GiveUp is the age after which a message is not tried again. 0 means 24 hours. Every message
	// is tried at least once.
	GiveUp time.Duration
	// Gap is the minimum time between two messages to a chat. 0 means one second.
	Gap time.Duration
}

// Outcome is the result of one attempt to send a message.
type Outcome string

// The outcomes.
const (
	Delivered Outcome = "delivered" // the receiver accepted it
	Retried   Outcome = "retried"   // it will be tried again
	GivenUp   Outcome = "given up"  // it will not be tried again
)

// Sender sends messages to receivers.
type Sender struct {
	opts      Options
	followers []*follower
}

// New checks the receivers and reads their files, but sends nothing.
func New(o Options) (*Sender, error) {
	if o.Store == nil {
		return nil, errors.New("set up the webhooks: Store is required")
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.OnAttempt == nil {
		o.OnAttempt = func(Outcome, time.Duration) {}
	}
	for _, d := range []struct {
		value    *time.Duration
		fallback time.Duration
	}{
		{&o.Poll, time.Second}, {&o.FirstPause, time.Second}, {&o.MostPause, 5 * time.Minute}, {&o.GiveUp, 24 * time.Hour}, {&o.Gap, time.Second},
	} {
		if *d.value <= 0 {
			*d.value = d.fallback
		}
	}
	s := &Sender{opts: o}
	names := map[string]bool{}
	for i, r := range o.Receivers {
		to, err := r.target()
		if err != nil {
			return nil, fmt.Errorf("set up the webhook %s: %w", r.label(i), err)
		}
		if names[to.name] {
			return nil, fmt.Errorf("set up the webhook %s: another one has the name %q: give each a name", r.label(i), to.name)
		}
		names[to.name] = true
		s.followers = append(s.followers, &follower{sender: s, to: to, sentEarly: map[string]bool{}, log: o.Log.With("webhook", to.name)})
	}
	return s, nil
}

// Run sends messages until ctx ends. The others are sent after the next start.
func (s *Sender) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, f := range s.followers {
		group.Go(func() error {
			defer f.to.client.CloseIdleConnections()
			return f.run(ctx)
		})
	}
	return group.Wait()
}

// leads reports whether this controller may send.
func (s *Sender) leads() bool { return s.opts.Store.MayServe(s.opts.Site) == nil }

type doer interface {
	Do(r *http.Request) (*http.Response, error)
	CloseIdleConnections()
}
