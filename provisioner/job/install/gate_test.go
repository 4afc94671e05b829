package install

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

// crashingAdmin shows a control plane whose API server is down for some time.
type crashingAdmin struct {
	worldAdmin

	from, until time.Time
}

func (a crashingAdmin) Inspect(ctx context.Context, host string) talos.Running {
	r := a.worldAdmin.Inspect(ctx, host)
	if now := time.Now(); r.Role == "controlplane" && now.After(a.from) && now.Before(a.until) {
		r.UnreadyPods = []talos.Component{talos.APIServer}
	}

	return r
}

func TestI17AReinstallationWaitsForAnAPIServerThatFailsAfterThePlan(t *testing.T) {
	t.Parallel()

	for outage, wipes := range map[time.Duration]int{5 * time.Minute: 1, time.Hour: 0} {
		synctest.Test(t, func(t *testing.T) {
			g := newGuardedLab(t)
			c := g.start()

			from := time.Now().Add(time.Minute)
			access := c.env.inventory.Access
			c.env.inventory.Access = func(n inventory.Node, confirm func(identity.Facts) error) (Admin, error) {
				admin, err := access(n, confirm)

				return crashingAdmin{admin.(worldAdmin), from, from.Add(outage)}, err
			}

			plan, err := c.Plan(t.Context(), g.reinstall(1))
			if err != nil || plan.Show().Count(api.ActionInstall) != 1 {
				t.Fatalf("%+v, %v", plan.Nodes, err)
			}

			time.Sleep(2 * time.Minute)

			if _, err := c.Run(t.Context(), plan); err != nil {
				t.Fatal(err)
			}

			touched := g.deeds("a/node-2", didCordon, didOff)
			if len(g.deeds("a/node-2", didWipe)) != wipes || len(touched) > 0 && touched[0].at.Before(from.Add(outage)) {
				t.Errorf("in an outage of %s: %s, and then %+v", outage, g.story(), g.record("a/node-2"))
			}
		})
	}
}
