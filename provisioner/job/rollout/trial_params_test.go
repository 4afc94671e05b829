package rollout_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI21ASysctlThatTheKernelRefusesIsNotKept(t *testing.T) {
	t.Parallel()
	const key = "proc.sys.vm.no_such_key"
	for _, refusedBefore := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 0, "v1.13.4")
			o := w.options("v1.13.4")
			x := watch(w, &o)
			x.report = func(_ *box, trying bool, _ time.Duration) (e talos.Effects) {
				if trying || refusedBefore {
					e.Unset = []string{key}
				}
				return e
			}
			if result, err := x.run(o); !refusedBefore {
				x.wantUndone(result, err, key)
			} else if err != nil {
				t.Errorf("the trial is blamed for an old fault: %v", err)
			}
		})
	}
}
