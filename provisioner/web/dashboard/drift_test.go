package dashboard_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

func drifted() api.Comparison {
	return api.Comparison{Cluster: "k8s-prod", Time: moment, Nodes: 6, Unknown: []string{"node-06 did not answer"}, Rollouts: []api.Rollout{
		{Kind: "talos", Target: "v1.14.1", Obstacles: []string{"etcd would lose its quorum"}, Nodes: []api.RolloutNode{{Node: "node-01", Change: "v1.13.9 -> v1.14.1", Reboots: 1}}},
		{Kind: "config", Nodes: []api.RolloutNode{{Node: "node-01", Change: "machine.sysctls"}, {Node: "node-02", Change: "machine.sysctls"}}},
	}}
}

func (p *pages) says(path string, wanted ...string) string {
	p.t.Helper()
	said := unescaped(words(p.get(path)))
	for _, text := range wanted {
		if !strings.Contains(said, text) {
			p.t.Errorf("%s does not say %q: %s", path, text, said)
		}
	}
	return said
}

func TestDriftIsShownForAClusterAndForEachNode(t *testing.T) {
	t.Parallel()
	data := ofTwelve()
	data.Comparisons = []api.Comparison{drifted()}
	p := serve(t, data, nil)
	p.says("/", "2 nodes out of sync", "not compared with git")
	p.says("/clusters/k8s-prod", "node-01 v1.13.9 -> v1.14.1 needs a reboot", "node-01 node-02 machine.sysctls no reboot", "lose its quorum", "node-06 did not answer", "compared at 2026-11-30 21:30:00")
	if said := p.says("/nodes/k8s-prod/node-02", "out of sync", "machine.sysctls no reboot"); strings.Contains(said, "v1.13.9 ->") {
		t.Errorf("the page of node-02 has the difference of node-01: %s", said)
	}
	p.says("/nodes/k8s-prod/node-06", "not fully compared", "node-06 did not answer")
}

func TestI21AClusterWithAPendingKeyDoesNotEqualGit(t *testing.T) {
	t.Parallel()
	data, key := ofTwelve(), compare.Pending{Path: "machine.install.disk", Effect: compare.EffectReinstall, Needs: "a reinstallation"}
	data.Comparisons = []api.Comparison{{Cluster: "k8s-prod", Time: moment, Nodes: 6, Pending: []api.PendingNode{{Node: "node-01", Keys: []compare.Pending{key}}}}}
	p := serve(t, data, nil)
	p.says("/nodes/k8s-prod/node-01", key.String())
	all := p.says("/", "effect pending") + p.says("/clusters/k8s-prod", "node-01 "+key.String())
	if other := p.says("/nodes/k8s-prod/node-02"); strings.Contains(other, key.Path) || strings.Contains(all, "in sync") {
		t.Errorf("the pages say %s\n%s", all, other)
	}
}

func TestI14OnlyAClusterThatWasComparedEqualsGit(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		comparison api.Comparison
		equal      bool
	}{
		"all nodes":     {api.Comparison{Cluster: "k8s-prod", Time: moment, Nodes: 6}, true},
		"no node":       {api.Comparison{Cluster: "k8s-prod", Time: moment}, false},
		"a silent node": {api.Comparison{Cluster: "k8s-prod", Time: moment, Nodes: 6, Unknown: []string{"node-06 is silent"}}, false},
		"no comparison": {},
	} {
		data := ofTwelve()
		data.Comparisons = []api.Comparison{tt.comparison}
		p := serve(t, data, nil)
		for _, path := range []string{"/", "/clusters/k8s-prod"} {
			if got := strings.Contains(p.get(path), "in sync"); got != tt.equal {
				t.Errorf("%s: %s calls it equal: %t", name, path, got)
			}
		}
	}
}

func TestOpenPagesFollowANewComparison(t *testing.T) {
	t.Parallel()
	p := serve(t, ofTwelve(), nil)
	streams := []*follower{p.follow("/"), p.follow("/clusters/k8s-prod"), p.follow("/nodes/k8s-prod/node-01")}
	for _, f := range streams {
		f.next()
	}
	p.control.Change(func(d *dashboardtest.Data) { d.Comparisons = []api.Comparison{drifted()} }, store.Event{})
	for _, f := range streams {
		for m := ""; !strings.Contains(m, "out of sync"); {
			m = f.news() // it enforces the timeout
		}
	}
}

func TestARolloutWithoutAVersionIsNotCalledAnUpgrade(t *testing.T) {
	t.Parallel()
	for kind, name := range map[string]string{"reboot": "reboot", "config": "config change"} {
		data := ofTwelve()
		data.Upgrades = []api.UpgradeInfo{{
			ID: "r-1", Cluster: "k8s-prod", Software: kind, Active: true, Started: moment, Stops: []string{""},
			Nodes: []api.UpgradeNode{{Node: "node-01", State: "Draining", From: "v1.14.1", Since: moment}},
		}}
		data.History = []store.Past{{ID: "r-1", Cluster: "k8s-prod", Upgrade: true, Kind: kind, Started: moment, Outcome: store.PastRunning}}
		p := serve(t, data, nil)
		p.says("/runs", "k8s-prod "+name+" ")
		p.says("/clusters/k8s-prod", name+" in progress", "21:30 "+name+" ")
		if said := p.says("/runs/r-1", "Stop the "+name, "node-01"); strings.Contains(strings.ToLower(said), "upgrade") {
			t.Errorf("the page of a %s speaks of an upgrade: %s", name, said)
		}
	}
}

func TestAClusterWithAMemberWithoutAFileIsOutOfSync(t *testing.T) {
	t.Parallel()
	data, member := ofTwelve(), api.UnmanagedMember{Name: "node-99", Role: "worker", Command: "provision remove node-99 --cluster k8s-prod"}
	data.Comparisons = []api.Comparison{{Cluster: "k8s-prod", Time: moment, Nodes: 6, Unmanaged: []api.UnmanagedMember{member}}}
	p := serve(t, data, nil)
	p.says("/", "out of sync: 1 not in git")
	p.says("/clusters/k8s-prod", member.Text(), member.Command)
	if said := p.says("/nodes/k8s-prod/node-01"); strings.Contains(said, member.Name) {
		t.Errorf("the page of node-01 has the drift of another member: %s", said)
	}
}

func TestI14AGitServerThatIsDownIsNotSaidToHaveChanged(t *testing.T) {
	t.Parallel()
	for reason, isDown := range map[source.Reason]bool{source.Unreachable: true, source.Invalid: false} {
		data := ofTwelve()
		data.Comparisons = []api.Comparison{{Cluster: "k8s-prod", Time: moment, Nodes: 6}}
		data.Inventory.Refused = &api.Refusal{Reason: string(reason), Time: moment}
		p := serve(t, data, nil)

		for _, path := range []string{"/", "/clusters/k8s-prod", "/inventory"} {
			said := p.says(path)
			saysDown := strings.Contains(said, "is unreachable")
			saysChanged := strings.Contains(said, "git has changed") || strings.Contains(said, "Inventory refused")
			if saysDown != isDown || saysChanged == isDown {
				t.Errorf("with the reason %s, %s says: %s", reason, path, said)
			}
		}
	}
}
