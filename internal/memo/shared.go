package memo

import (
	"context"
	"sync"
)

// mostConnections stays well below the 1,024 neighbours that Linux keeps. Further connections serve one call each.
const mostConnections = 512

type contextKey struct{}

// shared has what one piece of work has found out about hosts.
type shared struct {
	// silent has the error of each address that was waited for in vain.
	silent sync.Map

	mu       sync.Mutex
	answers  map[string]map[any]*answer // by host and question
	contacts map[string]Contact
	closers  []func()
	ended    bool
}

// answer belongs to whoever has put a value into turn.
type answer struct {
	turn    chan struct{}
	value   any
	isKnown bool
}

// Share returns a context in which each host is connected to, and asked each question, only once. That lasts until end
// is called. Work that already shares its answers goes on with those.
//
// It is for one plan or one observation, and never for a job, which waits for nodes and must see each anew before it
// changes it (I15).
func Share(ctx context.Context) (_ context.Context, end func()) {
	if IsShared(ctx) {
		return ctx, func() {}
	}

	s := &shared{answers: map[string]map[any]*answer{}, contacts: map[string]Contact{}}

	return context.WithValue(ctx, contextKey{}, s), s.end
}

// IsShared reports whether ctx is from a Share that has not ended.
func IsShared(ctx context.Context) bool { return sharedOf(ctx) != nil }

func sharedOf(ctx context.Context) *shared {
	s, found := ctx.Value(contextKey{}).(*shared)
	if !found {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.ended {
		return nil
	}

	return s
}

func (s *shared) end() {
	s.mu.Lock()
	closers := s.closers
	s.ended, s.closers = true, nil
	clear(s.answers)
	s.mu.Unlock()

	for _, closeConnection := range closers {
		closeConnection()
	}
}

// Ask returns what a host has answered to a question, or else calls ask. The question must be comparable, and the caller
// must not change the answer. After an error, the next caller asks again.
func Ask[T any](ctx context.Context, host string, question any, ask func() (T, error)) (T, error) {
	return recall(ctx, host, question, ask, func(*shared, T) bool { return true })
}

// Connect is Ask for a connection. The caller calls done when it no longer needs it.
func Connect[C interface{ Close() }](ctx context.Context, host string, kind any, connect func() (C, error)) (conn C, done func(), err error) {
	isOwn := false

	open := func() (C, error) {
		isOwn = true

		return connect()
	}
	keep := func(s *shared, conn C) bool {
		isOwn = !s.adopt(conn.Close)

		return !isOwn
	}

	conn, err = recall(ctx, host, kind, open, keep)
	if err == nil && isOwn {
		return conn, conn.Close, nil
	}

	return conn, func() {}, err
}

// recall lets one caller ask at a time, so that the others get its answer.
func recall[T any](ctx context.Context, host string, question any, ask func() (T, error), keep func(*shared, T) bool) (T, error) {
	s := sharedOf(ctx)
	if s == nil {
		return ask()
	}

	a := s.find(host, question)

	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-ctx.Done():
		return ask() // it fails at once, in its own words
	}

	if value, is := a.value.(T); is && a.isKnown {
		return value, nil
	}

	closeQuestion := s.openQuestion(host)
	value, err := ask()
	closeQuestion(err)

	if err == nil && keep(s, value) {
		a.value, a.isKnown = value, true
	}

	return value, err
}

func (s *shared) find(host string, question any) *answer {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.answers[host] == nil {
		s.answers[host] = map[any]*answer{}
	}
	if s.answers[host][question] == nil {
		s.answers[host][question] = &answer{turn: make(chan struct{}, 1)}
	}

	return s.answers[host][question]
}

// adopt reports whether the connection stays open until the end.
func (s *shared) adopt(closeConnection func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.ended || len(s.closers) >= mostConnections {
		return false
	}

	s.closers = append(s.closers, closeConnection)

	return true
}

// Forget lets the work ask a host anew, over a new connection.
func Forget(ctx context.Context, host string) {
	s := sharedOf(ctx)
	if s == nil {
		return
	}

	s.forgetSilence(host)

	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.answers, host)
}
