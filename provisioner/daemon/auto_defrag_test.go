package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	etcdQuota = 1000 << 20
	// A defragmentation must free more than a tenth of the quota.
	littleUnused, muchUnused = 100 << 20, 101 << 20
)

// defragmenting is a host whose etcd has unused space until a defragmentation has succeeded.
type defragmenting struct {
	*upgrading
	unused int64
}

func (h *defragmenting) Upgrade(_ context.Context, r api.UpgradeRequest, g source.Generation, _ *install.Controller, _ func(store.Event)) (Upgrade, error) {
	u := &upgradeOf{h.upgrading, r, g.Tree}
	if r.Defrag {
		return defragOf{u, h}, nil
	}
	return u, nil
}

type defragOf struct {
	*upgradeOf
	host *defragmenting
}

// Plan lets the real planner keep the survey, from which a plan knows who is fragmented.
func (u defragOf) Plan(context.Context) (rollout.Plan, error) {
	u.h.mu.Lock()
	defer u.h.mu.Unlock()
	m := rollout.Machine{}
	m.Name, m.Running.Role, m.Running.EtcdQuota = "node-1", rollout.ControlPlane, etcdQuota
	s := rollout.Survey{Machines: []rollout.Machine{m}}
	s.Etcd.Status = map[string]verdict.EtcdStatus{m.Name: {MemberStatus: talos.MemberStatus{DBSize: 1<<20 + u.host.unused, DBInUse: 1 << 20}}}
	plan := rollout.MakePlan(rollout.Options{Cluster: u.r.Cluster, Software: rollout.SoftwareDefrag}, s)
	version, err := release.ParseVersion(good)
	plan.Opens, plan.Findings = u.h.opens, nil
	plan.Nodes = []rollout.PlanNode{{Node: m.Name, Action: rollout.ActionUpgrade, Version: version}}
	return plan, err
}

func (u defragOf) Compare(ctx context.Context) (rollout.Plan, error) { return u.Plan(ctx) }

// fragmentedSite starts a daemon that may only defragment, on a cluster whose Talos is out of date too.
func fragmentedSite(t *testing.T, enabled bool, unused int64, opens time.Time) (*site, *defragmenting) {
	t.Helper()
	h := &defragmenting{unused: unused}
	var d *Daemon
	h.upgrading, d = newUpgrading(t, openState(t), func(context.Context) error {
		h.set(func() { h.unused = 0 })
		return nil
	})
	h.opens, d.host, d.settings.value.AutoUpgrade, d.settings.value.AutoDefrag = opens, h, false, enabled
	return &site{t, d, h.upgrading, start(t, d, versions("g1", fixed))}, h
}

func TestTheDaemonDefragmentsOnlyAFragmentedEtcdAndOnlyIfItMay(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		enabled bool
		unused  int64
		want    int
	}{
		"fragmented":     {true, muchUnused, 1},
		"not fragmented": {true, littleUnused, 0},
		"not enabled":    {false, muchUnused, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := fragmentedSite(t, c.enabled, c.unused, time.Time{})
			s.expect(name, "", c.want)
			s.expect(name+", later", "", 0)
			jobs, err := s.Jobs(t.Context(), "demo")
			must(t, err)
			if len(jobs) != c.want || c.want > 0 && (jobs[0].Kind != "defrag" || jobs[0].By != "serve.autoDefrag") {
				t.Errorf("%s: the jobs are %+v", name, jobs)
			}
		})
	}
}

func TestAnAutomaticDefragmentationWaitsForItsWindow(t *testing.T) {
	t.Parallel()
	for unusedThen, want := range map[int64]int{muchUnused: 1, littleUnused: 0} {
		synctest.Test(t, func(t *testing.T) {
			opens := time.Now().Add(2*time.Hour + compareInterval/2) // between two comparisons
			s, h := fragmentedSite(t, true, muchUnused, opens)
			s.expect("before the window", "", 0)
			time.Sleep(time.Until(opens) - time.Minute)
			h.set(func() { h.opens, h.unused = time.Time{}, unusedThen })
			s.expect("in the window", "", want)
		})
	}
}

func TestI19AFailedDefragmentationIsNotRepeated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, h := fragmentedSite(t, true, littleUnused, time.Time{})
		h.set(func() { h.unused, h.run = muchUnused, failing })
		s.expect("after the failure", "demo "+store.SuspendedByFailure, 1)
		s.expect("later", "demo "+store.SuspendedByFailure, 0)
	})
}
