package memo

import (
	"context"
	"errors"
	"net"
	"time"
)

// A plan asks each node many questions, and each would wait for its own timeout. So work that shares its answers waits once
// for an address that does not respond.

// longWait has room for a repeated SYN. A connection that fails sooner is cheap to try again, or had too little time.
const longWait = 2 * time.Second

// Dial calls dial, unless that has already waited in vain for the address. It then returns the same error.
func Dial[T any](ctx context.Context, address string, dial func() (T, error)) (conn T, err error) {
	s := sharedOf(ctx)
	if s == nil {
		return dial()
	}
	known, _ := s.silent.Load(address)
	if earlier, failed := known.(error); failed {
		return conn, earlier
	}
	began := time.Now()
	conn, err = dial()
	hasWaited := err != nil && time.Since(began) >= longWait
	if hasWaited && !errors.Is(err, context.Canceled) {
		s.silent.Store(address, err)
	}
	return conn, err
}

func (s *shared) forgetSilence(host string) {
	for address := range s.silent.Range {
		if failed, _, _ := net.SplitHostPort(address.(string)); failed == host {
			s.silent.Delete(address)
		}
	}
}
