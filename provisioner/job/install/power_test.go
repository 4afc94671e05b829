package install

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/safety/power"
)

// I10: In no period of the window's length are more than Parallel power-ons admitted, however many
// nodes wait.
func TestI10PowerOnsPerWindowAreBounded(t *testing.T) {
	t.Parallel()
	for name, limits := range map[string]power.Limits{
		"one at a time": {Parallel: 1, Window: 10 * time.Second},
		"eight":         {Parallel: 8, Window: 10 * time.Second},
		"with jitter":   {Parallel: 3, Window: 5 * time.Second, Jitter: 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const nodes = 40
				window := power.NewWindow(limits)
				admitted := make(chan time.Time, nodes)
				for range nodes {
					go func() {
						if err := window.Wait(t.Context()); err != nil {
							t.Error(err)
						}
						admitted <- time.Now()
					}()
				}
				times := make([]time.Time, 0, nodes)
				for range nodes {
					times = append(times, <-admitted)
				}
				if took, most := times[nodes-1].Sub(times[0]), time.Duration((nodes-1)/limits.Parallel)*limits.Window+limits.Jitter; took > most {
					t.Errorf("they took %s, want at most %s: the jitter lies inside the window", took, most)
				}
				for i := limits.Parallel; i < nodes; i++ {
					if gap := times[i].Sub(times[i-limits.Parallel]); gap < limits.Window {
						t.Errorf("power-ons %d and %d are %s apart: %d in a window of %s", i-limits.Parallel, i, gap, limits.Parallel+1, limits.Window)
					}
				}
			})
		})
	}
}

func TestNoWindowMeansNoLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		window := power.NewWindow(power.Limits{Parallel: 1})
		for range 100 {
			if err := window.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("took %s, want none", took)
		}
	})
}
