package dashboard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/probe"
	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

func statusOf(node string, h api.NodeHealth) api.NodeStatus {
	h.Member, h.Checked = true, moment.Add(-5*time.Second)
	return api.NodeStatus{Cluster: "prod", Node: node, Health: h, Sync: api.NodeSync{Status: api.Synced}}
}

var poweredOff = api.NodeHealth{Status: lifecycle.Down, Reason: "PoweredOff", Message: "powered off", Hint: "power it on", Power: "Off", PowerSeen: moment}

func TestAMemberThatIsDownIsTheFirstNeedUnlessItIsHeld(t *testing.T) {
	t.Parallel()
	data := prod(store.Node{Name: "n1", State: "Upgraded", Power: "On", PowerSeen: moment.Add(-time.Minute)}, failedFor("power", "n2"))
	data.Health = []api.Check{{Name: "state", What: "no answer"}}
	data.Statuses = []api.NodeStatus{statusOf("n1", poweredOff), statusOf("n3", poweredOff)}
	data.Holds = []store.Hold{{Cluster: "prod", Node: "n3", Reason: "new memory"}}
	p := serve(t, data, nil)
	_, needs, _ := strings.Cut(p.get("/"), `<ul id="needs"`)
	first, _, _ := strings.Cut(needs, "</li>")
	if said := words(first); !strings.Contains(said, "Down n1 is powered off") || !strings.HasSuffix(said, "provision bmc power on --cluster prod --node n1 Copy") {
		t.Errorf("the first need is: %s", said)
	}
	if got := found(`data-is="Power">(.*?)</td>`, p.get("/nodes?show=down")); !cmp.Equal(got, []string{"off", "off"}) {
		t.Errorf("the power of the nodes that are down is %q", got)
	}
}

func TestNoControlPlaneIsToBePoweredOnDuringARestore(t *testing.T) {
	t.Parallel()
	data, lost := prod(), poweredOff
	lost.Hint, lost.Restoring = probe.RestoreHint("prod"), true
	data.Statuses = []api.NodeStatus{statusOf("n1", poweredOff), statusOf("n2", lost)}
	serve(t, data, nil).says("/", "provision cluster restore prod", "provision bmc power on --cluster prod --node n1 Copy")
}

func TestNeitherAPowerOnNorAResumeIsAdvisedAgainstARestore(t *testing.T) {
	t.Parallel()
	data, stale := prod(), poweredOff
	stale.Reason, stale.Hint = "StaleEtcdData", api.StaleMachine{Cluster: "prod", Node: "n1"}.Remedy()
	data.Statuses = []api.NodeStatus{statusOf("n1", stale)}
	data.Suspensions = []api.Suspension{{Cluster: "prod", Cause: "suspend", Since: moment, Restoring: true}}
	said := serve(t, data, nil).says("/", "--reinstall n1", "provision cluster restore prod Copy")
	if strings.Contains(said, "power on") || strings.Contains(said, "provision resume") {
		t.Errorf("the first page says: %s", said)
	}
}

func TestNoNodeOfAStoppedRolloutIsInProgress(t *testing.T) {
	t.Parallel()
	if said := serve(t, dashboardtest.FailedRollout(moment), nil).says("/", "1 healthy with a failed job", "11 healthy"); strings.Contains(said, "in progress") {
		t.Errorf("the first page says: %s", said)
	}
}

func TestThePageOfADeadNodeDoesNotSayThatItRuns(t *testing.T) {
	t.Parallel()
	said := serve(t, dashboardtest.DeadNode(moment), nil).says("/nodes/k8s-prod/node-05", "powered off")
	if present, _, _ := strings.Cut(said, "Events"); strings.Contains(present, "Talos is running") {
		t.Errorf("the page says: %s", present)
	}
}

func TestOnlyAProbeMakesANodeGreen(t *testing.T) {
	t.Parallel()
	done := func(node, state string) store.Node {
		return store.Node{Name: node, State: state, Message: state + " by its job", Since: moment}
	}
	data := prod(done("n1", "Ready"), done("n2", "Upgraded"), done("n3", "Upgraded"))
	healthy := api.NodeHealth{Status: lifecycle.Healthy}
	data.Statuses = []api.NodeStatus{statusOf("n1", healthy), statusOf("n2", healthy)}
	p := serve(t, data, nil)
	if rows := found(`</a></th>(<td.*?)</tr>`, p.get("/nodes")); rows[0] != rows[1] {
		t.Errorf("healthy nodes look different by their last jobs:\n%s\n%s", rows[0], rows[1])
	}
	if row := p.get("/nodes?q=prod/n3"); strings.Contains(row, "g-done") || strings.Contains(row, "g-healthy") {
		t.Errorf("a node without a probe is green: %s", words(row))
	}
	p.says("/", "2 healthy", "1 of unknown health")
}

func TestThePageOfANodeHasOneVersionDuringItsUpgrade(t *testing.T) {
	t.Parallel()
	data := prod(store.Node{Name: "n1", State: "Verifying", TalosVersion: "v1.14.1", Since: moment})
	data.Fleet[0].TalosVersion = "v1.14.2"
	data.Comparisons = []api.Comparison{{Cluster: "prod", Time: moment.Add(-time.Minute), Nodes: 2, Rollouts: []api.Rollout{{
		Kind: "talos", Target: "v1.14.2", Nodes: []api.RolloutNode{{Node: "n1", Change: "Talos v1.14.1 -> v1.14.2"}, {Node: "n2", Change: "Talos v1.14.1 -> v1.14.2"}},
	}}}}
	data.Statuses = []api.NodeStatus{statusOf("n1", api.NodeHealth{Status: lifecycle.Progressing, TalosVersion: "v1.14.2"})}
	data.Statuses[0].Sync = api.NodeSync{Status: api.SyncUnknown, Changed: true}
	p := serve(t, data, nil)
	if said := p.says("/nodes/prod/n1", "Talos v1.14.2"); strings.Contains(said, "v1.14.1") {
		t.Errorf("the page still has the old version: %s", said)
	}
	p.says("/clusters/prod", "1 node out of sync")
}

func TestAnOldComparisonDoesNotEqualGit(t *testing.T) {
	t.Parallel()
	data := prod()
	data.Comparisons = []api.Comparison{{Cluster: "prod", Time: moment.Add(-time.Hour), Nodes: 6}}
	serve(t, data, nil).says("/", "unknown: the comparison is out of date")
}

func TestAHealthyNodeWithAFailedJobDoesNotLookDownInTheBar(t *testing.T) {
	t.Parallel()
	data := prod(failedFor("power", "n1"))
	data.Statuses = []api.NodeStatus{statusOf("n1", api.NodeHealth{Status: lifecycle.Healthy})}
	page := serve(t, data, nil).get("/nodes?show=failed")
	if got := found(`<rect class="b-(.*?)"`, page); !cmp.Equal(got, []string{"none", "job-failed"}) {
		t.Errorf("the bar has the colours %q", got)
	}
}

func TestTheFirstPageHasTheVerdictOnAClusterAndWhatNoNodeShows(t *testing.T) {
	t.Parallel()
	crowded := func(node string) api.HealthIssue {
		return api.HealthIssue{Code: "etcd-size", Status: api.ClusterHealthy, Node: node, Text: "nearly full", Hint: "run `provision cluster defrag prod`"}
	}
	data := prod()
	data.Verdicts = []api.ClusterHealth{{
		Cluster: "prod", Status: api.ClusterUnhealthy, Etcd: []api.EtcdSize{{Node: "n1", Size: 1800 << 20, InUse: 1 << 30, Quota: 2 << 30}},
		Findings: []api.HealthIssue{
			crowded("n1"), crowded("n2"),
			{Code: "node-not-ready", Status: api.ClusterUnhealthy, Node: "n3", Text: "it is not Ready"},
			{Code: "etcd-members", Status: api.ClusterUnhealthy, Text: "a member too many", Hint: "remove it"},
		},
	}}
	p := serve(t, data, nil)
	p.needs([]string{"Degraded n3: it is not Ready", "Degraded a member too many", "Warning n1: nearly full"},
		[]string{"provision cluster health prod", "provision cluster health prod"})
	p.says("/", "Unhealthy", "etcd 1.8 GiB of 2.0 GiB (1.0 GiB in use)", "remove it", "provision cluster defrag prod")
}
