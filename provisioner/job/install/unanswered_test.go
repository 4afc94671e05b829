package install

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

// lateAdmin is that of a healthy node whose first inspections time out.
type lateAdmin struct {
	noAccess

	healthy  talos.Running
	timeouts *atomic.Int64
}

func (a lateAdmin) Inspect(_ context.Context, host string) talos.Running {
	if a.timeouts.Add(-1) >= 0 {
		return talos.Running{Host: host, Err: fmt.Errorf("connecting to %s: %w", host, context.DeadlineExceeded)}
	}

	return a.healthy
}

// installBesideTimeouts runs an installation with a new state on a node that is a member already.
func installBesideTimeouts(t *testing.T, l *lab, count int64) PlanNode {
	t.Helper()

	m := l.w.machines[0]
	m.configuredNow()

	admin := lateAdmin{noAccess: noAccess{errSilent}, timeouts: new(atomic.Int64)}
	admin.timeouts.Store(count)
	admin.healthy = talos.Running{State: talos.Configured, Reached: true, Facts: m.talosFacts(), Version: "v1.0.0", Stage: "running", Ready: true}

	c := l.open()
	c.env.inventory.Access = func(inventory.Node, func(identity.Facts) error) (Admin, error) { return admin, nil }

	plan, err := c.Plan(t.Context(), l.request("a"))
	if err != nil {
		t.Fatal(err)
	}

	if _, err := c.Run(t.Context(), plan); err != nil {
		t.Fatal(err)
	}

	return plan.Nodes[0]
}

func TestI14ATimeoutOrTwoHoldNoHealthyNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		defer l.close()

		if p := installBesideTimeouts(t, l, 2); p.Action == api.ActionHold {
			t.Errorf("it is held: %s", p.Reason)
		}
	})
}

func TestI14ATimeoutIsNoReasonToAdviseAWipe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		defer l.close()

		p := installBesideTimeouts(t, l, 1000)
		stored := l.record("a/node-1") // which `status` shows

		if p.Action != api.ActionHold || !strings.Contains(stored.Error, context.DeadlineExceeded.Error()) {
			t.Errorf("%s: %s", p.Action, stored.Error)
		}

		if stored.Hint == "" || strings.Contains(p.Hint+stored.Hint, "--reinstall") {
			t.Errorf("the plan advises %q, and the record %q", p.Hint, stored.Hint)
		}
	})
}
