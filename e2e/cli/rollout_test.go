package cli_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// kinds returns what the history says was done to prod, the oldest first.
func (s upgradeSite) kinds() (kinds []string) {
	s.t.Helper()
	var past []store.Past
	r := provision(s.t, "history", "--config", s.ConfigFile(), "--cluster", "prod", "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &past); err != nil {
		s.t.Fatalf("%v\n%s", err, r.err)
	}
	for _, p := range slices.Backward(past) {
		kinds = append(kinds, strings.TrimSpace(p.What()+" "+p.Target)+": "+p.Outcome)
	}
	return kinds
}

// policy writes the section upgrade of the cluster.
func (s upgradeSite) policy(text string) {
	s.t.Helper()
	const defaults = "nodes/prod/_defaults.yaml"
	put(s.t, s.Fleet, defaults, "upgrade: "+text+"\n"+textOf(s.t, filepath.Join(folderOf(s.Fleet), defaults)))
}

func TestARebootTakesEachNodeOnceAndKeepsABoundedNumberOfSnapshots(t *testing.T) {
	t.Parallel()
	s, folder := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne}), t.TempDir()
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", "upgrade:\n  snapshots: "+folder+"\n  keepSnapshots: 1\n")
	s.provision("reboot", "--no-drain", "--yes").says(t, exitRefused, "single-node")
	s.policy("{singleNode: true}")
	s.provision("reboot", "--no-drain", "--dry-run").says(t, exitDone, "prod: 2 to reboot", "Reboots: 2", folder)
	s.provision("reboot", "--no-drain", "--yes").says(t, exitDone, "2 rebooted")
	s.provision("reboot", "--no-drain", "--yes", "--node", "node-01").says(t, exitDone, "1 rebooted")
	if diff := cmp.Diff(map[string]int{"node-01": 3, "node-02": 2}, s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	s.allRun(before)
	kept, err := os.ReadDir(filepath.Join(folder, "prod"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("snapshots %v, %v", kept, err)
	}
	if info, err := kept[0].Info(); err != nil || info.Mode().Perm() != 0o600 || info.Size() == 0 {
		t.Errorf("the snapshot is %+v, %v", info, err)
	}
	if diff := cmp.Diff([]string{"reboot: done", "reboot: done"}, s.kinds()); diff != "" {
		t.Errorf("history (-want +got):\n%s", diff)
	}
}

func TestTheCommentOfAMergeRequestHasEveryUpgradeThatTheMergeStarts(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true})
	s.command("--dry-run", "-o", "markdown").says(t, exitDone, "**0 to upgrade**")
	s.dropDefaults("machineConfig") // they name the installer
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install:", "talosVersion: v1.13.9\ninstall:")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "kubernetesVersion: v1.36.3\ntalosconfig:")
	r := s.command("--dry-run", "-o", "markdown")
	r.says(t, exitDone, "to Talos v1.13.9\n\n**1 to upgrade**", "to Kubernetes v1.36.3\n\n**2 to upgrade**")
	if plans := strings.Count(r.out, "### Upgrade"); plans != 2 {
		t.Errorf("the comment has %d plans:\n%s", plans, r.out)
	}
	// The plan holds node-01, which is configured although the inventory has no config for it.
	s.provision("plan", "-o", "markdown").says(t, exitRefused, "node-02: Talos v1.13.4 -&gt; v1.13.9", "reboots: 1, in about 5m", "-&gt; v1.36.3")
	startDaemon(t, s.Fleet)
	var whole printedPlan
	if r := provision(t, "plan", "--config", s.ConfigFile(), "--cluster", "prod", "-o", "json"); json.Unmarshal([]byte(r.out), &whole) != nil || len(whole.Nodes) != 2 || whole.Uncompared != nil {
		t.Fatalf("%s%s", r.out, r.err)
	}
	got := map[string][2]int{}
	for _, r := range whole.Rollouts {
		got[r.Kind+" "+r.Target] = [2]int{len(r.Nodes), r.Reboots}
	}
	if diff := cmp.Diff(map[string][2]int{"talos v1.13.9": {1, 1}, "kubernetes v1.36.3": {2, 0}}, got); diff != "" {
		t.Errorf("nodes and reboots of the daemon's rollouts (-want +got):\n%s", diff)
	}
}

// I17: a commit is reverted while the hook before the second node runs.
func TestI17ARevertEndsAnUpgradeByCommitAndTheDaemonTakesAPatchReleaseBack(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "upgrades machines twice")
	s, dir := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true}), t.TempDir()
	gate := filepath.Join(dir, "gate")
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", "serve: {autoUpgrade: true}\nupgrade:\n  hooks:\n  - {name: wait, around: node, before: {program: [sh, -c, "+
		`'until [ "$PROVISION_NODE" = node-02 ] || [ -e `+gate+` ]; do sleep 0.1; done'`+"]}}\n")
	s.policy("{singleNode: true}")
	s.dropDefaults("machineConfig") // they name the installer
	edit(t, s.Fleet, "nodes/_defaults.yaml", before, "v1.13.9")
	d := startDaemon(t, s.Fleet) // it finds the difference without a commit
	d.until("the turn of the control plane", func() bool {
		return slices.ContainsFunc(d.upgrade().Nodes, func(n api.UpgradeNode) bool { return n.Node == "node-01" })
	})
	reverted := d.generation()
	edit(t, s.Fleet, "nodes/_defaults.yaml", "v1.13.9", before)
	d.until("the revert", func() bool { return d.generation() != reverted })
	writeFile(t, gate, "")
	d.untilCondition("Ready", func(c api.Condition) bool { return c.Status == api.ConditionReady })
	s.allRun(before)
	if diff := cmp.Diff(map[string]int{"node-01": 1, "node-02": 3}, s.boots()); diff != "" || len(s.cordoned()) > 0 {
		t.Errorf("%q are cordoned; boots (-want +got):\n%s", s.cordoned(), diff)
	}
}

func (d *daemonProcess) generation() string {
	d.t.Helper()
	status, err := d.Inventory(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	return status.Generation
}

// I17: a removal has the guards of an upgrade. Its drain is tried although a budget allows nothing before the cordon.
func TestI17ARemovalPassesWindowsChecksAndHooksAndAnUpgradeCanFollow(t *testing.T) {
	t.Parallel()
	s, dir := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true}), t.TempDir()
	log, sick := filepath.Join(dir, "log"), filepath.Join(dir, "sick")
	s.policy(strings.NewReplacer("LOG", log, "SICK", sick).Replace(`
  windows: [{cron: "0 0 29 2 *", duration: 1m}]
  checks: [{name: storage, program: [test, '!', -e, SICK]}]
  hooks: [{name: noout, around: node, before: {program: [sh, -c, 'echo set >>LOG']}, after: {program: [sh, -c, 'echo unset >>LOG']}}]`))
	writeFile(t, sick, "")
	s.remove("node-02", "--yes").says(t, exitRefused, "window-closed", "check-failed")
	s.wantHarmed()
	if err := os.Remove(sick); err != nil {
		t.Fatal(err)
	}
	s.budgetUntilCordon("node-02")
	s.remove("node-02", "--yes", "--outside-window").says(t, exitDone, "note (disruption-budget)", "check-passed")
	if got := textOf(t, log); got != "set\nunset\n" {
		t.Errorf("the hook wrote %q", got)
	}
	s.command("--to", after, "--single-node", "--outside-window", "--yes").says(t, exitDone, "1 upgraded")
	if diff := cmp.Diff([]string{"removal node-02: done", "upgrade " + after + ": done"}, s.kinds()); diff != "" {
		t.Errorf("history (-want +got):\n%s", diff)
	}
}

// I15: a person confirms the removal of one installation, and not of whatever runs there later.
func TestI15ARemovalDestroysOnlyWhatItsConfirmedPlanNamed(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true})
	d, request := startDaemon(t, s.Fleet), api.RemovalRequest{Cluster: "prod", Node: "node-02"}
	other, err := d.PlanRemoval(t.Context(), api.RemovalRequest{Cluster: "prod", Node: "node-01"})
	if err != nil {
		t.Fatal(err)
	}
	request.Digest = other.Digest
	info, err := d.StartRemoval(t.Context(), request)
	if !errors.Is(err, api.ErrPlanChanged) || len(s.cordoned()) > 0 {
		t.Errorf("the removal began as %+v, %v; %q are cordoned", info, err, s.cordoned())
	}
	s.wantHarmed()
}

// budgetUntilCordon gives a node a pod that may not go until the node is cordoned.
func (s upgradeSite) budgetUntilCordon(node string) {
	s.t.Helper()
	api, labels := s.Kubernetes("prod"), map[string]string{"app": "storage"}
	err := errors.Join(
		api.AddPod(s.t.Context(), kubeapi.Pod{Name: "storage", Node: node, Owner: "ReplicaSet", OwnerName: "storage", Labels: labels}),
		api.AddBudget(s.t.Context(), kubeapi.Budget{Name: "storage", Match: labels, MinAvailable: 1, Expected: 1, Healthy: 1, Desired: 1}),
	)
	if err != nil {
		s.t.Fatal(err)
	}
	s.deleteAtCordon(node, "storage")
}

// deleteAtCordon deletes a budget when a node is cordoned, as Longhorn does (longhorn-manager, syncInstanceManagerPDB).
func (s upgradeSite) deleteAtCordon(node, budget string) {
	api := s.Kubernetes("prod")
	var operator sync.WaitGroup
	s.t.Cleanup(operator.Wait)
	see := func(obj any) {
		if n, ok := obj.(*corev1.Node); ok && n.Name == node && n.Spec.Unschedulable {
			_ = api.Client.PolicyV1().PodDisruptionBudgets("default").Delete(s.t.Context(), budget, metav1.DeleteOptions{}) // otherwise the drain fails
		}
	}
	api.Watch(s.t.Context(), &operator, "nodes", &corev1.Node{}, cache.ResourceEventHandlerFuncs{AddFunc: see, UpdateFunc: func(_, obj any) { see(obj) }})
}
