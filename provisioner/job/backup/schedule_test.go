package backup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// scheduled is a cluster with its storage. The times are since its start.
type scheduled struct {
	start, newest    time.Time
	rollouts         bool // one has always just taken a snapshot
	listErr, takeErr error
	attempts         []time.Duration
	changes          []error
	schedule         *Schedule
}

// run starts a daemon, and stops it after some time.
func (c *scheduled) run(t *testing.T, interval, lasts time.Duration, meanwhile ...func()) {
	t.Helper()
	if c.start.IsZero() {
		c.start = time.Now()
	}
	c.schedule = &Schedule{
		Interval: interval,
		Newest: func(context.Context) (time.Time, error) {
			for _, change := range meanwhile {
				change()
			}
			if c.rollouts {
				return time.Now(), c.listErr
			}
			return c.newest, c.listErr
		},
		Scheduled: func(context.Context) (time.Time, error) { return c.newest, c.listErr },
		Take: func(context.Context) (time.Time, error) {
			if c.attempts = append(c.attempts, time.Since(c.start)); c.takeErr == nil {
				c.newest = time.Now()
			}
			return c.newest, c.takeErr
		},
		Changed: func(err error) { c.changes = append(c.changes, err) },
	}
	ctx, cancel := context.WithTimeout(t.Context(), lasts)
	defer cancel()
	c.schedule.Run(ctx)
}

func (c *scheduled) attempted(t *testing.T, unit time.Duration, want ...time.Duration) {
	t.Helper()
	for i := range want {
		want[i] *= unit
	}
	if diff := cmp.Diff(want, c.attempts); diff != "" {
		t.Errorf("attempts (-want +got):\n%s", diff)
	}
}

func TestARestartNeitherSkipsNorRepeatsASnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c scheduled
		c.run(t, 6*time.Hour, 7*time.Hour)
		c.run(t, 6*time.Hour, 6*time.Hour)
		time.Sleep(20 * time.Hour) // one snapshot makes up for three
		c.run(t, 6*time.Hour, 7*time.Hour)
		c.attempted(t, time.Hour, 0, 6, 12, 33, 39)
	})
}

func TestRolloutsDoNotPostponeTheScheduleButCountAsTheNewestSnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scheduled{rollouts: true}
		c.run(t, time.Hour, 152*time.Minute)
		c.attempted(t, time.Hour, 0, 1, 2)
		if age := time.Since(c.schedule.Status().Newest); age > relist {
			t.Errorf("the newest snapshot is %v old", age)
		}
	})
}

func TestAFailureIsRetriedWithBackoffAndReportedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		full := errors.New("no space left on device")
		c := scheduled{takeErr: full}
		c.run(t, 6*time.Hour, 3*time.Hour, func() {
			if status := c.schedule.Status(); len(c.attempts) == 7 && errors.Is(status.Err, full) && status.FailingSince.Equal(c.start) {
				c.takeErr = nil
			}
		})
		c.attempted(t, time.Minute, 0, 1, 3, 7, 15, 31, 61, 91)
		if len(c.changes) != 2 || !errors.Is(c.changes[0], full) || c.changes[1] != nil || c.schedule.Status() != (Status{Newest: c.newest}) {
			t.Errorf("changes %v, and then %+v", c.changes, c.schedule.Status())
		}
	})
}

func TestWhatCountsAsAFailedBackup(t *testing.T) {
	t.Parallel()
	outage := errors.New("connection refused")
	for name, test := range map[string]struct {
		age, interval    time.Duration // of the newest snapshot; 0 for none
		takeErr, listErr error         // the list fails from the second one on
		fails            bool
	}{
		"a cluster that is not installed":       {interval: time.Hour, takeErr: ErrNoCluster},
		"a cluster with snapshots that is gone": {age: time.Hour, interval: time.Hour, takeErr: ErrNoCluster, fails: true},
		"an outage between two snapshots":       {age: time.Minute, interval: time.Hour, listErr: outage},
		"an outage when one is due":             {age: 50 * time.Minute, interval: time.Hour, listErr: outage, fails: true},
		"an old snapshot without a schedule":    {age: 99 * time.Hour, takeErr: outage},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := scheduled{takeErr: test.takeErr}
				if test.age > 0 {
					c.newest = time.Now().Add(-test.age)
				}
				c.run(t, test.interval, 30*time.Minute, func() {
					if time.Since(c.start) > 0 {
						c.listErr = test.listErr
					}
				})
				if status := c.schedule.Status(); (status.Err != nil) != test.fails || (len(c.changes) == 1) != test.fails || !status.Newest.Equal(c.newest) {
					t.Errorf("%+v after the changes %v", status, c.changes)
				}
			})
		})
	}
}
