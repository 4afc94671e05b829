package guard

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// scriptedAPI has one workload that wants three pods. A negative count is an error.
type scriptedAPI struct {
	workloads.API
	ready func() int
	node  string
}

func (s scriptedAPI) Compare(context.Context, workloads.Baseline, bool) (now workloads.Comparison, _ error) {
	switch ready := s.ready(); {
	case ready < 0:
		return now, errors.New("no answer")
	case ready < 3:
		now.Shortages = []workloads.Shortage{{Ready: ready, Want: 3, PodNode: s.node}}
	}
	return now, nil
}

func TestTheWaitForWorkloadsEndsWhenNothingHasImprovedForItsTimeout(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		ready            func(minute int) int
		node             string
		awayFor, minutes int
		fails            bool
	}{
		"pods start one after the other":  {ready: func(m int) int { return m / 8 }, minutes: 24},
		"a pod keeps crashing":            {ready: func(m int) int { return m % 2 }, minutes: 11, fails: true},
		"the API is silent":               {ready: func(int) int { return -1 }, minutes: 10, fails: true},
		"another node is down":            {ready: func(m int) int { return 2 + m/25 }, awayFor: 20, minutes: 25},
		"a pod fails on this node anyway": {ready: func(int) int { return 1 }, node: "w-1", awayFor: 20, minutes: 10, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			minute := func() int { return int(time.Since(began).Minutes()) }
			var told []time.Time
			err := WorkloadWait{
				API: scriptedAPI{ready: func() int { return tt.ready(minute()) }, node: tt.node}, Before: workloads.Baseline{Node: "w-1"},
				Timeout: 10 * time.Minute, Poll: 5 * time.Second, OthersAway: func() bool { return minute() < tt.awayFor },
				Tell: func(string) error {
					told = append(told, time.Now())
					return nil
				},
			}.Await(t.Context())
			if errors.As(err, new(*WorkloadError)) != tt.fails || minute() != tt.minutes || !told[0].Equal(began) {
				t.Errorf("%s: after %d minutes: %v", name, minute(), err)
			}
		})
	}
}
