package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
)

// Pace has the pauses of a client.
type Pace struct {
	FirstRetry, MaxRetry time.Duration // between two attempts to connect
	Poll                 time.Duration // between two looks at a run
	Silence              time.Duration // after which a stream counts as dead: three heartbeats of the daemon
}

var defaultPace = Pace{FirstRetry: 100 * time.Millisecond, MaxRetry: 5 * time.Second, Poll: time.Second, Silence: 45 * time.Second}

// retry has the pause before the next attempt to connect.
type retry struct{ pauses wait.Backoff }

func (p Pace) newRetry() *retry {
	return &retry{wait.Backoff{Duration: p.FirstRetry, Factor: 2, Steps: math.MaxInt, Cap: p.MaxRetry}}
}

// wait waits before the next attempt. Each pause is twice as long as the one before, up to the
// maximum. A random part of it is left out, so that many clients do not return at once.
func (r *retry) wait(ctx context.Context) error {
	half := r.pauses.Step() / 2
	return clock.Sleep(ctx, half+rand.N(half+1))
}

// retryable returns whether the same request may succeed later.
func retryable(err error) bool {
	var e *api.Error
	return errors.As(err, &e) && slices.Contains([]api.Code{api.CodeUnreachable, api.CodeUnavailable, api.CodeTooMany, api.CodeTimeout}, e.Code)
}

// watchdog ends a connection after a long silence.
type watchdog struct {
	timer   *time.Timer
	silence time.Duration
	fired   atomic.Bool
}

func newWatchdog(silence time.Duration, end func()) *watchdog {
	w := &watchdog{silence: silence}
	w.timer = time.AfterFunc(silence, func() {
		w.fired.Store(true)
		end()
	})
	return w
}

func (w *watchdog) stop() { w.timer.Stop() }

// explain replaces the error of a connection that the watchdog has ended.
func (w *watchdog) explain(err error) error {
	if !w.fired.Load() {
		return err
	}
	return &api.Error{Code: api.CodeUnreachable, Message: fmt.Sprintf("the daemon sent nothing for %s", w.silence), Hint: "check its log, and the network"}
}

// watchedReader restarts the watchdog whenever something arrives.
type watchedReader struct {
	r io.Reader
	*watchdog
	err error // of r, except io.EOF
}

func (w *watchedReader) Read(b []byte) (int, error) {
	n, err := w.r.Read(b)
	if n > 0 && !w.fired.Load() {
		w.timer.Reset(w.silence)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		w.err = err
	}
	return n, err
}
