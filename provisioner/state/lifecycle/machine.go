package lifecycle

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Step is how far a node is inside its state. A step is stored before its effect, so that the next
// process knows what may have been done already (I8).
type Step string

// Transition takes a node to its next state. R is the type of the node's record in the store.
type Transition[R any] struct {
	State   State
	Step    Step
	Message string // for people
	// Change changes the record together with the state. It may be nil.
	Change func(*R)
}

// Handler does the work of one state and returns the next transition. If it returns an error, the node
// fails. There are two exceptions. An error of the state store ends the work on all nodes. After the end
// of ctx, the node keeps its stored state.
type Handler[N node[R], R any] func(ctx context.Context, n N) (Transition[R], error)

// node is what Drive takes from state to state.
type node[R any] interface {
	State() State
	// Ended reports whether the work on the node has ended.
	Ended() bool
	// Enter stores a transition.
	Enter(ctx context.Context, t Transition[R]) error
	// Fail stores why the program gives up the node.
	Fail(ctx context.Context, reason error) error
}

// Drive calls the handler of the node's state and enters the transition that it returns, until the node
// or ctx has ended. It only returns errors of the state store, because no work may continue without the
// store.
func Drive[N node[R], R any](ctx context.Context, n N, handlers map[State]Handler[N, R]) error {
	for !n.Ended() {
		next, err := handle(ctx, n, handlers)
		if err == nil {
			err = n.Enter(ctx, next)
		}
		switch {
		case err == nil:
			continue
		case IsStoreError(err):
			return err
		case ctx.Err() != nil:
			return nil //nolint:nilerr // the next process continues from the stored record
		}
		if err := n.Fail(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

// handle calls the handler of the node's state. A fault of the program fails this node, and not the process, which may
// serve other machines.
func handle[N node[R], R any](ctx context.Context, n N, handlers map[State]Handler[N, R]) (next Transition[R], err error) {
	handler, known := handlers[n.State()]
	if !known {
		return next, fmt.Errorf("this version of provision cannot continue from the state %s", n.State())
	}
	defer fault.Recover(&err)
	return handler(ctx, n)
}

// Commit stores a change of a node together with its event. Only after that, rely makes the change valid
// in this process, and publish tells others about the event. So nobody hears about a change that is not
// stored, even if the process dies (I8).
func Commit(e store.Event, write func(store.Event) error, rely func(), publish func(store.Event)) error {
	if err := write(e); err != nil {
		return &StoreError{err}
	}
	rely()
	publish(e)
	return nil
}

// StoreError is an error of the state store. It ends the work on all nodes.
type StoreError struct{ Err error }

// Error implements error.
func (e *StoreError) Error() string { return e.Err.Error() }

// Unwrap returns the error of the store.
func (e *StoreError) Unwrap() error { return e.Err }

// IsStoreError reports whether an error comes from the state store.
func IsStoreError(err error) bool {
	return errors.As(err, new(*StoreError)) || errors.Is(err, store.ErrOutOfReach) || errors.Is(err, store.ErrFenced)
}
