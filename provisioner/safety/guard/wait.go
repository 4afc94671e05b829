// Package guard protects a working node before it is taken down: it waits for checks, runs hooks, drains the node, and
// moves its virtual IP. Rollouts and reinstallations both use these steps (I17), and each keeps its own record of how far
// a node is.
package guard

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

// Obstacle is something that may pass by itself, such as a failing check.
type Obstacle struct {
	Text string
	// Patience is how long it is waited for.
	Patience time.Duration
	// Left is how much of it is left, if that can be counted. The patience begins again whenever there is less than ever.
	Left int
}

// Wait is the wait of some nodes for their checks.
type Wait struct {
	// Look returns what is in the way now. An error ends the wait.
	Look func(context.Context) ([]Obstacle, error)
	// OthersAway reports whether another node is down, which may be the reason. The patience does not count meanwhile.
	OthersAway func() bool
	// Tell gets a message when the wait begins, and with each progress.
	Tell func(message string) error
	// Since is when the patience began.
	Since time.Time
	Poll  time.Duration
}

// Await returns when Look finds nothing, or the patience of an obstacle is over. The last look tells which.
func (w Wait) Await(ctx context.Context) (waited bool, err error) {
	least := math.MaxInt
	for ; ; waited = true {
		found, err := w.Look(ctx)
		if err = cmp.Or(ctx.Err(), err); err != nil || len(found) == 0 {
			return waited, err
		}
		patience := slices.MinFunc(found, func(a, b Obstacle) int { return cmp.Compare(a.Patience, b.Patience) }).Patience
		left := countLeft(found)
		hasProgressed := waited && left < least
		least = min(least, left)
		if hasProgressed || w.OthersAway() {
			w.Since = time.Now()
		} else if time.Since(w.Since) >= patience {
			return waited, nil
		}
		if !waited || hasProgressed {
			if err := w.Tell("waiting: " + strings.Join(texts(found), "; ") + Until(w.Since.Add(patience))); err != nil {
				return waited, err
			}
		}
		if err := clock.Sleep(ctx, w.Poll); err != nil {
			return true, err
		}
	}
}

func countLeft(found []Obstacle) (left int) {
	for _, o := range found {
		left += o.Left
	}

	return left
}

// texts returns the text of each obstacle.
func texts(found []Obstacle) []string {
	texts := make([]string, 0, len(found))
	for _, o := range found {
		texts = append(texts, o.Text)
	}
	return texts
}

// Until ends the message of a wait with its deadline.
func Until(deadline time.Time) string {
	return " (until " + deadline.UTC().Format("15:04:05 MST") + " at the latest)"
}

// Retry repeats a call until it succeeds, its error is Permanent, or the deadline has passed.
func Retry(ctx context.Context, deadline time.Time, poll time.Duration, do func() error) error {
	for {
		err := do()
		if final, is := errors.AsType[permanent](err); is {
			return final.error
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if err := clock.Sleep(ctx, poll); err != nil {
			return err
		}
	}
}

type permanent struct{ error }

// Permanent marks an error that a second try cannot change. Retry returns it at once.
func Permanent(err error) error { return permanent{err} }
