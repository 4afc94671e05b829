package daemon

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// watching returns a daemon that has just found its node n1 healthy and in sync. It does not run.
func watching(t *testing.T) *Daemon {
	t.Helper()
	d, err := New(Options{Store: openState(t), Host: &fakeHost{}, Settings: Settings{ProbeInterval: DefaultProbeInterval}})
	if err != nil {
		t.Fatal(err)
	}
	d.inventory.generation, d.leadership.leading = generation("g1", inventory.Node{Name: "n1"}), &leading{}
	d.inventory.generation.Loaded = time.Now().Add(-24 * time.Hour)
	d.comparisons.newest["demo"] = api.Comparison{Time: time.Now().Add(-time.Minute), Running: []api.RunningNode{{Node: "n1", TalosVersion: "v1.14.1"}}}
	d.leadership.leading.swept.Store(&sweep{map[string]api.NodeHealth{
		"demo/n1": {Status: lifecycle.Healthy, Member: true, Checked: time.Now(), Power: "On", TalosVersion: "v1.14.1"},
	}, []api.ClusterHealth{{
		Cluster: "demo", Status: api.ClusterHealthy,
		Etcd:         []api.EtcdSize{{Node: "n1", Size: 900, InUse: 100, Quota: 8000}, {Node: "n2", Size: 800, InUse: 200, Quota: 2000}},
		Certificates: []api.Expiry{{Name: "etcd-ca", NotAfter: time.Unix(2e9, 0)}},
	}}, time.Now(), 0})
	return d
}

func TestAnOldResultIsNeverShownAsCurrent(t *testing.T) {
	t.Parallel()
	compared := func(change func(*api.Comparison)) func(*Daemon) {
		return func(d *Daemon) {
			c := d.comparisons.newest["demo"]
			change(&c)
			d.comparisons.newest["demo"] = c
		}
	}
	for name, c := range map[string]struct {
		change func(*Daemon)
		want   string
	}{
		"current":              {func(*Daemon) {}, "Healthy On Synced"},
		"no sweep for a while": {func(d *Daemon) { d.leadership.leading.swept.Load().at = time.Now().Add(-91 * time.Second) }, "Unknown  Synced"},
		"on standby":           {func(d *Daemon) { d.leadership.leading = nil }, "Unknown  Unknown"},
		"leading again":        {func(d *Daemon) { d.leadership.leading = &leading{} }, "Unknown  Synced"},
		"probes disabled":      {func(d *Daemon) { d.settings.value.ProbeInterval = 0 }, "Unknown  Synced"},
		"a new inventory":      {func(d *Daemon) { d.inventory.generation.Loaded = time.Now() }, "Healthy On Unknown"},
		"a reload": {func(d *Daemon) {
			l := d.leadership.leading
			d.leadership.leading = nil // it has no controller to tell
			_ = d.Reload(t.Context())
			d.leadership.leading = l
		}, "Healthy On Unknown"},
		"an old comparison":    {compared(func(c *api.Comparison) { c.Time = time.Now().Add(-time.Hour) }), "Healthy On Unknown"},
		"upgraded by hand":     {compared(func(c *api.Comparison) { c.Running[0].TalosVersion = "v1.13.9" }), "Healthy On Unknown"},
		"partly compared":      {compared(func(c *api.Comparison) { c.Running[0].Partial = true }), "Healthy On Unknown"},
		"silent when compared": {compared(func(c *api.Comparison) { c.Running = nil }), "Healthy On Unknown"},
		"drifted":              {compared(func(c *api.Comparison) { c.Rollouts = []api.Rollout{{Nodes: []api.RolloutNode{{Node: "n1"}}}} }), "Healthy On OutOfSync"},
	} {
		d := watching(t)
		c.change(d)
		all, err := d.Statuses(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		if s := all[0]; string(s.Health.Status)+" "+s.Health.Power+" "+string(s.Sync.Status) != c.want {
			t.Errorf("%s: %+v, want %s", name, s, c.want)
		}
	}
}

func TestOnlyTheNodesThatAJobIsChangingCountAsPlanned(t *testing.T) {
	t.Parallel()
	d, long, ended := watching(t), time.Now().Add(-time.Hour), make(chan struct{})
	close(ended)
	d.jobs.byID["named"] = &job{op: &rolloutOp{}, planned: planned{nodes: []string{"named"}, past: store.Past{ID: "named", Cluster: "demo"}}}
	d.jobs.byID["over"] = &job{op: &removalOp{}, planned: planned{nodes: []string{"formerly named"}, past: store.Past{ID: "over", Cluster: "demo"}}, ended: ended}
	d.jobs.byID["active"] = &job{op: &installOp{}, planned: planned{nodes: []string{"queued", "installed", "reinstalling"}, past: store.Past{ID: "active", Cluster: "demo"}}}
	records := []store.Node{
		{Name: "queued", Run: "active", State: "Pending"},
		{Name: "installed", Run: "active", State: "Ready", Goal: "ready"},
		{Name: "reinstalling", Run: "active", State: "Maintenance", Goal: "ready", Since: long},
		{Name: "failed", Run: "active", State: "Failed", Since: time.Now()},
		{Name: "just interrupted", State: "Rebooting", Since: time.Now()},
		{Name: "abandoned", State: "Rebooting", Since: long},
	}
	for i := range records {
		records[i].Cluster = "demo"
	}
	working, err := d.prober.working(records)
	want := []string{"demo/just interrupted", "demo/named", "demo/reinstalling"}
	if got := slices.Sorted(maps.Keys(working)); err != nil || !slices.Equal(got, want) {
		t.Errorf("planned are %q (%v), want %q", got, err, want)
	}
}
