package memo

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// A plan asks each node many questions, and each would wait for its own timeout. So work that only reads waits once for an
// address that does not respond.

// longWait has room for a repeated SYN. A connection that fails sooner is cheap to try again, or had too little time.
const longWait = 2 * time.Second

type contextKey struct{}

// RememberDials returns a context in which Dial remembers silent addresses. It is for one plan or one observation, and never for
// a job, which waits for nodes and must see each anew before it changes it (I15).
func RememberDials(ctx context.Context) context.Context {
	if ctx.Value(contextKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, contextKey{}, new(sync.Map))
}

// ForgetDials lets Dial try a host again, which has shown that it is not silent.
func ForgetDials(ctx context.Context, host string) {
	failures, remembers := ctx.Value(contextKey{}).(*sync.Map)
	if !remembers {
		return
	}
	for address := range failures.Range {
		if failed, _, _ := net.SplitHostPort(address.(string)); failed == host {
			failures.Delete(address)
		}
	}
}

// Dial calls dial, unless that has already waited in vain for the address. It then returns the same error.
func Dial[T any](ctx context.Context, address string, dial func() (T, error)) (conn T, err error) {
	failures, remembers := ctx.Value(contextKey{}).(*sync.Map)
	if !remembers {
		return dial()
	}
	known, _ := failures.Load(address)
	if earlier, failed := known.(error); failed {
		return conn, earlier
	}
	began := time.Now()
	conn, err = dial()
	hasWaited := err != nil && time.Since(began) >= longWait
	if hasWaited && !errors.Is(err, context.Canceled) {
		failures.Store(address, err)
	}
	return conn, err
}
