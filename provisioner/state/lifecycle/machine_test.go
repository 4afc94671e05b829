package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// walker is a node that records its states and errors.
type walker struct {
	state State
	went  []string
	store error // the answer of the store
}

func (w *walker) State() State { return w.state }
func (w *walker) Ended() bool  { return w.state == Ready || w.state.GivenUp() }
func (w *walker) Enter(_ context.Context, t Transition[walker]) error {
	return Commit(store.Event{State: string(t.State)},
		func(store.Event) error { return w.store },
		func() { w.state = t.State },
		func(e store.Event) { w.went = append(w.went, e.State) })
}

func (w *walker) Fail(ctx context.Context, reason error) error {
	w.went = append(w.went, reason.Error())
	return w.Enter(ctx, Transition[walker]{State: Failed})
}

func TestANodeIsDrivenToItsEndOrStaysWhereTheNextProcessGoesOn(t *testing.T) {
	t.Parallel()
	full := errors.New("disk full")
	for name, tt := range map[string]struct {
		second error // of the second handler
		store  error
		stop   bool // the context ends in the second handler
		went   string
		err    error
	}{
		"every handler succeeds":        {went: "Identified Ready"},
		"a handler fails":               {second: errors.New("refused"), went: "Identified refused Failed"},
		"the context ends":              {second: context.Canceled, stop: true, went: "Identified"},
		"the store is out of reach":     {second: fmt.Errorf("ask: %w", store.ErrOutOfReach), went: "Identified", err: store.ErrOutOfReach},
		"the node was lost to another":  {second: store.ErrFenced, stop: true, went: "Identified", err: store.ErrFenced},
		"a transition cannot be stored": {store: full, err: full},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			w := &walker{state: Pending, store: tt.store}
			err := Drive(ctx, w, map[State]Handler[*walker, walker]{
				Pending: func(context.Context, *walker) (Transition[walker], error) {
					return Transition[walker]{State: Identified}, nil
				},
				Identified: func(context.Context, *walker) (Transition[walker], error) {
					if tt.stop {
						cancel()
					}
					return Transition[walker]{State: Ready}, tt.second
				},
			})
			if got := strings.Join(w.went, " "); got != tt.went || !errors.Is(err, tt.err) {
				t.Errorf("went %q with %v, want %q with %v", got, err, tt.went, tt.err)
			}
		})
	}
}
