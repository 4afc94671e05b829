package dashboard_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web/dashboard"
	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

// prod returns a daemon whose one cluster has the nodes n1 to n6, and these records of them.
func prod(records ...store.Node) dashboardtest.Data {
	var data dashboardtest.Data
	for i := range 6 {
		data.Fleet = append(data.Fleet, api.InventoryNode{Cluster: "prod", Node: fmt.Sprint("n", i+1), Install: true, BMC: fmt.Sprint("10.0.0.", i+1)})
	}
	for _, r := range records {
		r.Cluster = "prod"
		data.Nodes = append(data.Nodes, r)
	}
	return data
}

func failedFor(cause, node string) store.Node {
	return store.Node{Name: node, Run: "r1", State: "Failed", Cause: cause, Error: "it broke", Hint: "run `provision console " + node + " --cluster prod`"}
}

// found returns the first group of each match in a page, as plain text.
func found(pattern, html string) (texts []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(html, -1) {
		texts = append(texts, unescaped(words(m[1])))
	}
	return texts
}

const (
	headings  = `<h3><span class="state[^>]*><span[^>]*>[^<]*</span>(.*?)</h3>`
	proposals = `<div class="command"><pre>(.*?)</pre>`
)

func (p *pages) needs(wantRows, wantCommands []string) {
	p.t.Helper()
	body := p.get("/")
	if diff := cmp.Diff(wantRows, found(headings, body)); diff != "" {
		p.t.Errorf("the rows (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(wantCommands, found(proposals, body)); diff != "" {
		p.t.Errorf("the commands (-want +got):\n%s", diff)
	}
}

func TestI16EachCauseIsOneRowWhoseCommandsKeepTheLimitsOfTheWork(t *testing.T) {
	t.Parallel()
	limited, wiped, older := failedFor("no DHCP seen", "n3"), failedFor("power", "n4"), failedFor("power", "n6")
	limited.Until, limited.MaxFailures, wiped.Reinstall, older.Run = "maintenance", "10%", true, "r0"
	held := store.Node{Name: "n5", State: "Held", Cause: "already configured", Error: "it runs", Until: "installed"}
	data := prod(failedFor("no DHCP seen", "n1"), failedFor("no DHCP seen", "n2"), limited, wiped, held, older, failedFor("power", "gone"))
	data.Runs = []api.RunInfo{{ID: "r0", Cluster: "prod", Until: "configured", Finished: moment}}
	p := serve(t, data, func(o *dashboard.Options) { o.Flags = []string{"--config", "/my site/p.yaml"} })
	const config = " --config '/my site/p.yaml'"
	p.needs([]string{"Failed power 3 nodes", "Failed no DHCP seen 3 nodes", "Held already configured"}, []string{
		"provision install --cluster prod --node n4" + config,
		"provision install --cluster prod --node n6 --until configured" + config,
		"provision install --cluster prod --node 'n[1-2]'" + config,
		"provision install --cluster prod --node n3 --until maintenance --max-failures 10%" + config,
		"provision plan --cluster prod --node n5 --until installed" + config,
	})
}

func TestTheFirstPageBeginsWithFailuresAndHasOneBarForEachCluster(t *testing.T) {
	t.Parallel()
	body := serve(t, dashboardtest.Fleet(dashboardtest.Size{Clusters: 6, Nodes: 1000}, moment), nil).get("/")
	if n := strings.Count(body, `<svg class="bar"`); n != 6 {
		t.Errorf("six clusters have %d bars", n)
	}
	if n := strings.Count(body, "no DHCP seen"); n != 1 || strings.Index(body, "no DHCP seen") > strings.Index(body, "data-cluster") {
		t.Errorf("the cause is there %d times, or after the clusters: %s", n, words(body))
	}
}

func TestAFleetThatNeedsNobodySaysSo(t *testing.T) {
	t.Parallel()
	data := prod(store.Node{Name: "n1", Run: "r1", State: "Configured", Goal: "configured"})
	data.Runs = []api.RunInfo{{ID: "r1", Cluster: "prod", Finished: moment}}
	data.Upgrades = []api.UpgradeInfo{{ID: "u1", Cluster: "prod", Started: moment, Stopped: "the window has closed", Waits: "the next maintenance window"}}
	p := serve(t, data, nil)
	p.needs(nil, nil)
	p.says("/", "Nothing needs attention")
}

func TestNodesThatWaitForAPersonAreListed(t *testing.T) {
	t.Parallel()
	asking := store.Node{Name: "n1", Run: "r2", State: "Armed", Step: "waiting-for-person", Goal: "ready", Message: "waits for a person until 22:30 UTC: switch it on"}
	forsaken := asking
	forsaken.Name, forsaken.Run = "n2", "r1" // no run would answer it
	data := prod(asking, forsaken, store.Node{Name: "n3", State: "Installed", Step: "no-network"})
	data.Runs = []api.RunInfo{{ID: "r2", Cluster: "prod"}, {ID: "r1", Cluster: "prod", Finished: moment, Stopped: true, Error: "interrupted"}}
	p := serve(t, data, nil)
	p.needs([]string{"Action required no BMC can power the machine on", "Action required the cluster has no CNI", "Held the job was stopped before these nodes were done"},
		[]string{"provision install --cluster prod --node n3", "provision install --cluster prod --node n2"})
	p.says("/", asking.Message, "after the job:")
}

func TestAHoldIsShownOnce(t *testing.T) {
	t.Parallel()
	data := prod(store.Node{Name: "n1", State: "Held", Cause: "held by a person", Error: "alice holds it: new fans", Hint: "release it"})
	data.Holds = []store.Hold{{Cluster: "prod", Node: "n1", Reason: "new fans", By: "alice"}, {Cluster: "prod", Node: "n2", Reason: "removed", By: "bob", Removed: true}}
	data.Comparisons = []api.Comparison{blockedBy(finding.Find(finding.CodeHeld, "n1", "alice holds it: new fans"))}
	data.Upgrades = []api.UpgradeInfo{{Cluster: "prod", Waits: "the end of a problem", Blocked: data.Comparisons[0].Rollouts[0].Obstacles[0], Obstacles: data.Comparisons[0].Rollouts[0].Findings}}
	p := serve(t, data, nil)
	p.needs([]string{"On hold new fans (alice)", "On hold removed (bob)"}, []string{"provision release n1 --cluster prod"})
	data.Comparisons = nil
	p = serve(t, data, nil)
	for _, path := range []string{"/nodes", "/nodes/prod/n1"} {
		if n := strings.Count(p.get(path), "new fans"); n != 1 {
			t.Errorf("%s shows the hold %d times", path, n)
		}
	}
}

func TestASuspensionIsShownWithItsCauseAndTheCommandThatResumes(t *testing.T) {
	t.Parallel()
	data := prod()
	data.Suspensions = []api.Suspension{{Cluster: "prod", Cause: store.SuspendedByRequest, By: "alice", Reason: "new switches", Since: moment}}
	p := serve(t, data, nil)
	p.needs([]string{"Suspended prod is suspended on request (alice): new switches first seen 0 s ago"}, []string{"provision resume --cluster prod"})
	p.says("/clusters/prod", "Suspended", "new switches", "next provision resume --cluster prod")
}

// blockedBy returns the comparison that a daemon makes of a plan with a finding.
func blockedBy(f finding.Finding) api.Comparison {
	r := cluster.Summary(rollout.Plan{Findings: []finding.Finding{f}})
	r.Nodes = []api.RolloutNode{{Node: "n1"}, {Node: "n2"}}
	return api.Comparison{Cluster: "prod", Time: moment, Nodes: 6, Rollouts: []api.Rollout{r}}
}

func TestABlockedRolloutIsOneRowWithItsRemedy(t *testing.T) {
	t.Parallel()
	f := finding.Find(finding.CodeUnreachable, "n4", "it does not answer (twice)")
	data := prod()
	data.Comparisons = []api.Comparison{blockedBy(f)}
	problem := data.Comparisons[0].Rollouts[0].Obstacles[0]
	data.Upgrades = []api.UpgradeInfo{{Cluster: "prod", Waits: "the end of this problem: " + problem, Blocked: problem, Obstacles: data.Comparisons[0].Rollouts[0].Findings}}
	data.Health = []api.Check{{Name: "upgrade of prod", OK: true, Warns: true, What: problem}}
	p := serve(t, data, nil)
	p.needs([]string{"Blocked the upgrade is blocked"}, []string{"provision upgrade --cluster prod --stops"})
	if said := p.says("/", "n4: it does not answer (twice) What to do: "+f.Hint[:10]); strings.Count(said, "does not answer") != 1 {
		t.Errorf("the problem is told more than once: %s", said)
	}
}

func TestI24EveryPageOfAFailedRolloutHasTheSameCommand(t *testing.T) {
	t.Parallel()
	const resume = "provision resume --cluster prod"
	for _, kind := range []string{"", "kubernetes", "config", "reboot"} {
		data := prod(store.Node{Name: "n1", Run: "u1", State: "Failed", Message: "rolled back", Error: "it runs the old version"})
		data.Upgrades = []api.UpgradeInfo{{
			ID: "u1", Cluster: "prod", Software: kind, Started: moment, Stopped: "a node failed",
			Nodes: []api.UpgradeNode{{Node: "n1", State: "Failed", Message: "rolled back", Error: "it runs the old version", Cordoned: true}},
		}}
		p := serve(t, data, nil)
		if got := found(proposals, p.get("/")); !cmp.Equal(got, []string{resume, resume}) {
			t.Errorf("%q: the failure and the cordon have the commands %q", kind, got)
		}
		p.says("/clusters/prod", "n1: cordoned by provision", "next "+resume)
		p.says("/nodes/prod/n1", resume)
	}
}

func TestANodeThatFailedInARolloutIsNeverProposedForInstallation(t *testing.T) {
	t.Parallel()
	p := serve(t, prod(store.Node{Name: "n1", Run: "u0", State: "Failed", Message: "undone", Error: "it undid its config"}), nil)
	p.needs([]string{"Failed undone"}, []string{"provision plan --cluster prod --node n1"})
}

func TestBackticksBecomeCodeOnEveryPage(t *testing.T) {
	t.Parallel()
	const message = "run `a <b>` and then `c"
	data := upgraded(ofTwelve())
	for i := range data.Nodes {
		if n := &data.Nodes[i]; n.Error == "" {
			n.Message = message
		} else {
			n.Error, n.Hint = message+"\n"+message, message
		}
	}
	for i := range data.Events {
		e := &data.Events[i]
		e.Message, e.Error, e.Hint = message, message, message
	}
	u := &data.Upgrades[0]
	u.Stopped, u.Nodes[0].Message, u.Nodes[1].Error, u.Nodes[1].Hint, data.Health[0].What, data.History[0].Error = message, message, message, message, message, message
	data.Comparisons = []api.Comparison{{Cluster: "k8s-prod", Unknown: []string{message}, Rollouts: []api.Rollout{{Nodes: []api.RolloutNode{{Node: "node-03"}}, Obstacles: []string{message}}}}}
	p := serve(t, data, nil)
	for _, path := range every {
		if _, body := p.do("GET", path, ""); strings.Contains(body, "`") {
			t.Errorf("%s has a backtick: %s", path, words(body))
		}
	}
	if want := "run <code>a &lt;b&gt;</code> and then <code>c</code>"; !strings.Contains(p.get("/"), want) {
		t.Errorf("the first page lacks %s", want)
	}
}

func TestToInstallFollowsTheRun(t *testing.T) {
	t.Parallel()
	data := prod(
		store.Node{Name: "n1", State: "Ready", Goal: "ready"}, store.Node{Name: "n2", State: "Maintenance", Goal: "maintenance"},
		store.Node{Name: "n3", State: "Held", Cause: "already configured"},
		store.Node{Name: "n4", State: "Maintenance", Goal: "ready"}, failedFor("power", "n5"), // and n6 was not run yet
	)
	if got := found(`data-is="To install">(.*?)<`, serve(t, data, nil).get("/")); !cmp.Equal(got, []string{"3"}) {
		t.Errorf("%v nodes are to be installed, want 3", got)
	}
}

func TestI14AComparisonWithAnOlderInventoryDoesNotEqualGit(t *testing.T) {
	t.Parallel()
	for _, inventory := range []api.InventoryInfo{{Loaded: moment}, {Refused: &api.Refusal{}}} {
		data := prod()
		data.Inventory, data.Comparisons = inventory, []api.Comparison{{Cluster: "prod", Time: moment.Add(-time.Minute), Nodes: 6}}
		if said := serve(t, data, nil).says("/", "unknown"); strings.Contains(said, "in sync") {
			t.Errorf("with %+v the page says: %s", inventory, said)
		}
	}
}

func TestTheTableOfNodesHasTheNewestThatWasSeenOfEachMachine(t *testing.T) {
	t.Parallel()
	ago := func(minutes time.Duration) time.Time { return moment.Add(-minutes * time.Minute) }
	installed := func(node, power string, seen time.Time) store.Node {
		return store.Node{Name: node, State: "Ready", Since: moment, Role: "worker", Model: "R650", TalosVersion: "v1.9.5", Power: power, PowerSeen: seen}
	}
	data := prod(installed("n1", "On", ago(50)), installed("n2", "Off", ago(3)), installed("n3", "On", ago(50)))
	data.Fleet[0].TalosVersion, data.Fleet[0].KubernetesVersion, data.Fleet[3].Labels = "v1.14.1", "1.35.2", map[string]string{"role": "controlplane"}
	data.Comparisons = []api.Comparison{{Cluster: "prod", Time: ago(10), Running: []api.RunningNode{
		{Node: "n1", Role: "controlplane", TalosVersion: "v1.13.9", KubernetesVersion: "v1.35.2"}, {Node: "n2", TalosVersion: "v1.13.9"}, {Node: "n3", TalosVersion: "v1.13.9"},
	}}}
	data.Upgrades = []api.UpgradeInfo{{ID: "u1", Cluster: "prod", Nodes: []api.UpgradeNode{{Node: "n3", State: "Upgraded", From: "v1.13.9", Target: "v1.14.1", Since: ago(2)}}}}
	p := serve(t, data, nil)
	want := []string{
		"unknown controlplane R650 Talos v1.13.9 → v1.14.1 K8s v1.35.2", "unknown worker R650 Talos v1.9.5", "on worker R650 Talos v1.14.1", // an old power state is not shown
		"unknown controlplane", "unknown", "unknown",
	}
	if diff := cmp.Diff(want, found(`data-is="Power">(.*?)<td class="minor`, p.get("/nodes"))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := nodesIn(p.get("/nodes?sort=versions&q=R650")); !cmp.Equal(got, []string{"prod/n2", "prod/n1", "prod/n3"}) {
		t.Errorf("by version the nodes are %v", got)
	}
}

func TestThePageOfAFailedNodeLeadsToItsConsole(t *testing.T) {
	t.Parallel()
	data := prod(failedFor("power", "n1"), failedFor("power", "n2"))
	data.Fleet[1].BMC = ""
	p := serve(t, data, nil)
	body := p.get("/nodes/prod/n1")
	want := []string{"provision install --cluster prod --node n1", "provision console n1 --cluster prod --open"}
	if got := found(proposals, body); !cmp.Equal(got, want) || !strings.Contains(body, `id="screen" href="https://10.0.0.1/"`) {
		t.Errorf("the page proposes %q: %s", got, words(body))
	}
	if got := found(proposals, p.get("/nodes/prod/n2")); len(got) != 1 {
		t.Errorf("the page of a node without a BMC proposes %q", got)
	}
}
