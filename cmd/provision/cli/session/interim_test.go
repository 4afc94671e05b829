package session

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
)

func TestOnlyALateCommandPrintsAnInterimResultAndDoesSoWithinThreeSeconds(t *testing.T) {
	t.Parallel()

	for name, tc := range map[string]struct {
		preparing, working time.Duration
		isLate             bool
	}{
		"in time":                {0, 2 * time.Second, false},
		"a silent machine":       {0, time.Minute, true},
		"its preparations count": {2 * time.Second, 2 * time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				a := &App{began: time.Now()}
				time.Sleep(tc.preparing)

				var printedAfter time.Duration

				stop := a.IfLate(func() { printedAfter = time.Since(a.began) })
				time.Sleep(tc.working)
				wasLate := stop()
				time.Sleep(time.Hour)

				if wasLate != tc.isLate || (printedAfter > 0) != tc.isLate || printedAfter >= 3*time.Second {
					t.Errorf("it was late: %t, and has printed after %s", wasLate, printedAfter)
				}
			})
		})
	}
}

func TestALateCommandNamesTheNodesThatItWaitsFor(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		var (
			said   strings.Builder
			asking sync.WaitGroup
		)

		a := &App{ErrOut: &said, began: time.Now()}
		nodes := []inventory.Node{{Name: "quick", IP: "10.0.0.1"}, {Name: "silent", IP: "10.0.0.2"}, {Name: "refusing", IP: "10.0.0.3"}}

		ctx, end := memo.Share(t.Context())
		defer end()

		ask := func(host string, takes time.Duration, err error) {
			asking.Go(func() {
				_, _ = memo.Ask(ctx, host, "version", func() (string, error) {
					time.Sleep(takes)

					return "", err
				})
			})
		}

		stop := a.TellAwaited(ctx, nodes)
		ask("10.0.0.1", time.Second, nil)
		ask("10.0.0.2", time.Minute, context.DeadlineExceeded)
		ask("10.0.0.3", 0, errors.New("connection refused"))
		asking.Wait()
		stop()

		awaited, answered, _ := strings.Cut(said.String(), ";")
		if !strings.Contains(awaited, "silent") || !strings.Contains(answered, "quick") || strings.Contains(said.String(), "refusing") {
			t.Errorf("it says %q", said.String())
		}
	})
}
