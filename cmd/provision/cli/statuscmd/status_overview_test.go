package statuscmd

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

var healthyNode = api.NodeHealth{
	Status: lifecycle.Healthy, Member: true, Role: "controlplane", Address: "192.168.120.111",
	TalosVersion: "v1.14.10", KubernetesVersion: "v1.36.13",
}

// storedFleet has nodes of the cluster prod whose installation has ended well.
func storedFleet(names ...string) (f fleetStatus) {
	f.source = ownDaemon

	for _, name := range names {
		record := store.Node{Cluster: "prod", Name: name, State: "Ready", Message: "it is Ready", Role: "worker", Address: "10.0.0.9"}
		f.Nodes = append(f.Nodes, heldNode{Node: record}.unprobed())
	}

	return f
}

func TestTheOverviewFits120Columns(t *testing.T) {
	t.Parallel()

	n := heldNode{Node: store.Node{Cluster: "k8s-production", Name: "rack12-node-007", State: "Ready", Message: strings.Repeat("x", 80)}}
	n.Health, n.Sync.Status = healthyNode, api.Synced

	var table strings.Builder
	if err := overviewTable(true).print(&table, []heldNode{n}, true); err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(table.String()) {
		if len(line) > 120 {
			t.Errorf("%d columns: %s", len(line), line)
		}
	}
}

func TestI14AnEarlyTableMarksWhatIsNotKnownYet(t *testing.T) {
	t.Parallel()

	answered := api.Unprobed("prod", "n1")
	answered.Health = healthyNode

	soFar := observation{
		failures: map[string]error{"prod": nil}, isInterim: true, statuses: []api.NodeStatus{answered, api.Unprobed("prod", "n2")},
	}
	nodes := storedFleet("n1", "n2").with(soFar).Nodes

	const withoutMessage = 8

	got := [][]string{nodes[0].overview()[:withoutMessage], nodes[1].overview()[:withoutMessage]}
	want := [][]string{
		{"prod", "n1", "controlplane", "192.168.120.111", "Healthy", "v1.14.10", "v1.36.13", "?"},
		{"prod", "n2", "worker", "10.0.0.9", "?", "?", "?", "?"},
	}

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("rows (-want +got):\n%s", diff)
	}
}

func TestAfterAnEarlyTableOnlyTheNodesThatNeedAttentionAreRepeated(t *testing.T) {
	t.Parallel()

	nodes := storedFleet("fine", "drifted", "down", "spare").Nodes
	nodes[0].Health, nodes[0].Sync.Status = healthyNode, api.Synced
	nodes[1].Health, nodes[1].Sync.Status = healthyNode, api.OutOfSync
	nodes[2].Health = api.NodeHealth{Status: lifecycle.Down, Member: true}
	nodes[3].Health = api.NodeHealth{Status: lifecycle.NotMember}

	var news strings.Builder
	if err := overviewTable(false).printNews(&news, nodes); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]bool{"fine": false, "drifted": true, "down": true, "spare": false} {
		if got := strings.Contains(news.String(), "\n"+name+" "); got != want {
			t.Errorf("%s is repeated: %t\n%s", name, got, news.String())
		}
	}
}

func TestTheOverviewShowsTheLastJobWhereItMatters(t *testing.T) {
	t.Parallel()

	for name, tc := range map[string]struct {
		state   lifecycle.State
		health  api.NodeHealth
		isShown bool
	}{
		"done, and healthy":      {lifecycle.Ready, healthyNode, false},
		"done, and down":         {lifecycle.Ready, api.NodeHealth{Status: lifecycle.Down, Member: true}, false},
		"configured by hand":     {lifecycle.Maintenance, healthyNode, false},
		"running":                {lifecycle.Rebooting, api.NodeHealth{Status: lifecycle.Progressing, Member: true}, true},
		"failed":                 {lifecycle.Failed, healthyNode, true},
		"waiting for its config": {lifecycle.Maintenance, api.NodeHealth{Status: lifecycle.NotMember}, true},
		"without keys":           {lifecycle.Ready, api.NodeHealth{Status: lifecycle.HealthUnknown, Member: true}, true},
	} {
		n := heldNode{Node: store.Node{State: string(tc.state)}, Health: tc.health}
		if remark := n.remark(); strings.Contains(remark, n.State) != tc.isShown {
			t.Errorf("%s: the message is %q", name, remark)
		}
	}
}

func TestAClusterThatCannotBeAskedKeepsItsStateAndSaysWhy(t *testing.T) {
	t.Parallel()

	stored := storedFleet("n1")
	stored.conditions = []api.Condition{{Cluster: "prod", Status: api.ConditionSuspended}}

	reason := errors.New("a file is broken")
	now := stored.with(observation{failures: map[string]error{"prod": reason}})

	if n := now.Nodes[0]; n.State != "Ready" || n.Health.Status != lifecycle.HealthUnknown || n.Health.Message != reason.Error() {
		t.Errorf("the node is %+v", n)
	}
	if len(now.conditions) != 1 || len(now.withoutMembers) > 0 {
		t.Errorf("the conditions are %+v, and %v lack members", now.conditions, now.withoutMembers)
	}
}

func TestSilenceIsNoAlarmInAClusterThatIsYetToBeInstalled(t *testing.T) {
	t.Parallel()

	for name, tc := range map[string]struct {
		install bool
		cause   causes.Cause
		isShown bool
	}{
		"marked for installation": {true, causes.NeverSeen, false},
		"adopted":                 {false, causes.NeverSeen, true},
		"suspended":               {true, causes.Suspended, true},
	} {
		status := api.Unprobed("prod", "n1")
		status.Health.Machine.Install = tc.install

		seen := observation{
			failures: map[string]error{"prod": nil}, statuses: []api.NodeStatus{status},
			conditions: []api.Condition{{Cluster: "prod", Blockers: []api.Blocker{{Cause: tc.cause}}}},
		}

		now := storedFleet("n1").with(seen)
		if isShown := len(now.conditions) > 0; isShown != tc.isShown || !slices.Equal(now.withoutMembers, []string{"prod"}) {
			t.Errorf("%s: the conditions are %+v, and %v lack members", name, now.conditions, now.withoutMembers)
		}
	}
}
