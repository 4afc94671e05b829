package memo_test

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/internal/memo"
)

func TestOnlyAnAddressThatWasWaitedForInVainIsNotDialledAgain(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		remembers bool
		takes     time.Duration
		err       error
		dials     int
	}{
		"silent":            {true, 5 * time.Second, os.ErrDeadlineExceeded, 1},
		"silent in a job":   {false, 5 * time.Second, os.ErrDeadlineExceeded, 3},
		"refused at once":   {true, 0, syscall.ECONNREFUSED, 3},
		"given little time": {true, time.Second, os.ErrDeadlineExceeded, 3},
		"cancelled":         {true, 5 * time.Second, context.Canceled, 3},
		"slow":              {true, 5 * time.Second, nil, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, dials := t.Context(), 0
			dial := func() (int, error) {
				dials++
				time.Sleep(tc.takes)
				return dials, tc.err
			}
			if tc.remembers {
				var end func()
				ctx, end = memo.Share(ctx)
				defer end()
			}
			for range 3 {
				if _, err := memo.Dial(ctx, "192.0.2.1:50000", dial); !errors.Is(err, tc.err) {
					t.Errorf("%s: got %v", name, err)
				}
			}
			if dials != tc.dials {
				t.Errorf("%s: %d dials, want %d", name, dials, tc.dials)
			}
		})
	}
}
