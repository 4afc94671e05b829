package daemon

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// earlierRelease writes what 2df39ccf has stored.
type earlierRelease struct {
	t *testing.T
	d *Own
}

func (e earlierRelease) endJob(id, kind, target, outcome string) {
	time.Sleep(time.Second)
	must(e.t, e.d.opts.Store.SavePast(store.Past{ID: id, Cluster: "demo", Kind: kind, Upgrade: kind == "reboot", Target: target, Started: time.Now(), Outcome: outcome}))
}

func (e earlierRelease) updateRecord(change func(*record.Cluster)) {
	_, err := e.d.registry(inUse(e.d.Daemon)).Update("demo", change)
	must(e.t, err)
}

func (e earlierRelease) suspend(cause string) {
	_, err := e.d.opts.Store.ReplaceSuspension(nil, store.Suspension{ID: cause, Cluster: "demo", Cause: cause, Since: time.Now()})
	must(e.t, err)
}

func (e earlierRelease) failRemoval() {
	e.endJob("J1", "removal", "n1", store.PastFailed)
	e.updateRecord(func(c *record.Cluster) {
		c.Job = &record.StartedJob{Run: "J1", Request: json.RawMessage(`{"node":"n1","toMaintenance":true}`), Command: "provision remove n1 --cluster demo --to-maintenance"}
	})
}

func (e earlierRelease) interruptInstall(outcome string) {
	e.endJob("J1", "", "ready", outcome)
	_, _, err := e.d.opts.Store.BeginRun(store.Run{ID: "J1", Cluster: "demo", Nodes: []string{"demo/n1"}, Stopped: outcome == store.PastStopped})
	must(e.t, err)
	e.updateRecord(func(c *record.Cluster) {
		c.Job = &record.StartedJob{Run: "J1", Request: json.RawMessage(`{"allAtOnce":true}`)}
	})
}

func (e earlierRelease) stopRebootEarly() {
	e.endJob("J1", "reboot", "", store.PastStopped)
	e.updateRecord(func(c *record.Cluster) {
		c.Started = &record.StartedRollout{Run: "J1", Request: json.RawMessage(`{"nodes":"n1"}`)}
	})
}

func TestI29OnlyTheJobsThatAnEarlierReleaseStillHadAreOpen(t *testing.T) {
	t.Parallel()
	const (
		removal      = "provision remove n1 --cluster demo --to-maintenance"
		installation = "provision install --cluster demo --node n1 --all-at-once"
	)
	type openJob struct {
		Command   string
		Continued bool
	}
	for name, tt := range map[string]struct {
		store func(earlierRelease)
		want  openJob
	}{
		"a failed removal":             {earlierRelease.failRemoval, openJob{removal, true}},
		"a removal before a freeze":    {func(e earlierRelease) { e.failRemoval(); e.suspend(store.SuspendedByRequest) }, openJob{removal, false}},
		"a removal before another job": {func(e earlierRelease) { e.failRemoval(); e.endJob("J2", "reboot", "", store.PastFailed) }, openJob{}},
		"a removal without a request": {
			func(e earlierRelease) {
				e.endJob("J1", "removal", "n1", store.PastFailed)
				e.suspend(store.SuspendedByFailure)
			},
			openJob{"provision remove n1 --cluster demo", false},
		},
		"a killed installation":             {func(e earlierRelease) { e.interruptInstall(store.PastRunning) }, openJob{installation, true}},
		"a stopped installation":            {func(e earlierRelease) { e.interruptInstall(store.PastStopped); e.suspend(store.SuspendedByStop) }, openJob{installation, true}},
		"an installation that was given up": {func(e earlierRelease) { e.interruptInstall(store.PastStopped) }, openJob{}},
		"a reboot before its first node": {
			func(e earlierRelease) { e.stopRebootEarly(); e.suspend(store.SuspendedByStop) },
			openJob{"provision reboot --cluster demo --node n1", true},
		},
		"a reboot that was dropped": {earlierRelease.stopRebootEarly, openJob{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				state := openState(t)
				d, err := NewOwn(Options{Store: state, Host: &fakeHost{state: state}}, "ada")
				must(t, err)
				d.Apply(generation("g1", inventory.Node{Name: "n1", Serial: "S1"}))
				tt.store(earlierRelease{t, d})
				plan, err := d.PlanResume(t.Context(), "demo")
				must(t, err)
				var got openJob
				for _, j := range plan.Open {
					got = openJob{j.Command, plan.Job == j.ID}
				}
				if diff := cmp.Diff(tt.want, got); diff != "" {
					t.Fatalf("the open job (-want +got):\n%s", diff)
				}
				_, err = d.AbandonJob(t.Context(), "demo", "J1")
				if wasOpen := len(plan.Open) > 0; wasOpen == errors.Is(err, api.ErrNotFound) {
					t.Errorf("to give it up: %v", err)
				}
				if plan, err = d.PlanResume(t.Context(), "demo"); err != nil || len(plan.Open) > 0 {
					t.Errorf("after it was given up, the open jobs are %+v, %v", plan.Open, err)
				}
			})
		})
	}
}
