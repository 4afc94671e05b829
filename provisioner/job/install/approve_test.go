package install

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestARunDestroysOnlyWhatWasApproved(t *testing.T) {
	t.Parallel()
	disk := func(path, serial string) []preflight.Loss {
		return []preflight.Loss{{Disk: path, Serial: serial, Whole: true}}
	}
	named, other := PlanNode{disksRead: true, losses: disk("/dev/sdb", "A")}, PlanNode{disksRead: true, losses: disk("/dev/sda", "B")}
	for name, tt := range map[string]struct {
		plans     []PlanNode
		continued bool
		want      api.Cause
	}{
		"the disk under another path":  {[]PlanNode{named}, false, ""},
		"another disk at its path":     {[]PlanNode{other}, false, api.CauseVolumes},
		"disks that were not read":     {[]PlanNode{{}}, false, ""},
		"not read, and without a BMC":  {[]PlanNode{{Manual: true}}, false, api.CauseVolumes},
		"a person confirms a new plan": {[]PlanNode{other, named}, false, ""},
		"a daemon makes a new plan":    {[]PlanNode{other, named}, true, api.CauseVolumes},
		"continued without approval":   {[]PlanNode{named}, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, n, _ := inLife(t, &site{}, lifecycle.Maintenance, stepNone)
			for _, p := range tt.plans {
				p.Node = n.Name
				plan := Plan{Cluster: "a", Nodes: []PlanNode{p}, id: "run", request: Request{Continued: tt.continued}}
				r, err := c.beginRun(plan)
				if err != nil {
					t.Fatal(err)
				}
				if err := c.approve(r, plan, []*node{n.node}); err != nil {
					t.Fatal(err)
				}
				c.endRun(r)
				n.run = r
			}
			if err := n.powerCycle.permits.authorize(preflight.Configure, disk("/dev/sda", "A"), verdict{}); causeOf(err) != tt.want {
				t.Errorf("%v, want cause %q", err, tt.want)
			}
			if err := n.powerCycle.permits.authorize(preflight.Wipe, nil, verdict{}); causeOf(err) != api.CauseHeld {
				t.Errorf("a wipe without --reinstall: %v", err)
			}
		})
	}
}

func TestTheNewestInventoryWithdrawsWorkThatHasNotBegun(t *testing.T) {
	t.Parallel()
	c, n, _ := inLife(t, &site{}, lifecycle.Pending, stepNone)
	c.env.inventory.Nodes[0].Install = false
	if err := n.powerCycle.permits.authorize(preflight.Install, nil, verdict{}); causeOf(err) != api.CauseHeld {
		t.Errorf("before it has begun: %v", err)
	}
	n.begun = true
	if err := n.powerCycle.permits.authorize(preflight.Install, nil, verdict{}); err != nil {
		t.Errorf("after it has begun: %v", err)
	}
}

func TestOnlyUserAndRawVolumesCountAsDeclared(t *testing.T) {
	t.Parallel()
	config := "version: v1alpha1\n---\nkind: UserVolumeConfig\nname: data\n---\nkind: VolumeConfig\nname: EPHEMERAL\n---\nkind: RawVolumeConfig\nname: osd\n"
	if got := declaredVolumes([]byte(config)); !slices.Equal(got, []string{"data", "osd"}) {
		t.Errorf("got %q", got)
	}
}

func TestARefusedReinstallationNamesItsDataWipeOnce(t *testing.T) {
	t.Parallel()

	c, n, _ := inLife(t, &site{}, lifecycle.Pending, stepNone)
	c.env.inventory.Nodes[0].Install = false
	n.reinstall = true
	n.record.DataWipe = &store.DataWipe{Method: "fast"}

	refused := n.powerCycle.permits.authorize(preflight.Install, nil, verdict{})
	if refused == nil {
		t.Fatal("the inventory has not withdrawn the work")
	}

	for _, f := range []*Failure{classify(refused), failed(api.CauseBMC, "no answer")} {
		if hint := n.withDataHint(f).Hint; strings.Count(hint, n.commandWithData()) != 1 {
			t.Errorf("%v: %s", f, hint)
		}
	}
}
