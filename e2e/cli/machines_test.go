package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
)

// move renames a file or folder of a fleet's inventory, as `git mv` does.
func move(t *testing.T, f *fleet.Fleet, from, to string) {
	t.Helper()
	nodes := filepath.Join(folderOf(f), "nodes")
	if err := os.MkdirAll(filepath.Dir(filepath.Join(nodes, to)), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(nodes, from), filepath.Join(nodes, to)); err != nil {
		t.Fatal(err)
	}
}

// planned runs `provision plan -o json` and returns the nodes by name.
func planned(t *testing.T, f *fleet.Fleet, cluster string, more ...string) map[string]api.PlanNode {
	t.Helper()
	r := provision(t, append([]string{"plan", "--config", f.ConfigFile(), "--cluster", cluster, "-o", "json"}, more...)...)
	var plan api.Plan
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil {
		t.Fatalf("plan: %v\n%s%s", err, r.out, r.err)
	}
	nodes := map[string]api.PlanNode{}
	for _, n := range plan.Nodes {
		nodes[n.Node] = n
	}
	return nodes
}

// shows fails the test unless every node is planned with the action. The former names of the
// machines must be those in was, where "" means that the name did not change.
func shows(t *testing.T, nodes map[string]api.PlanNode, action api.Action, was map[string]string) {
	t.Helper()
	got := map[string]string{}
	for name, n := range nodes {
		got[name] = n.Was
		if n.Action != action || n.Was != "" && !strings.Contains(n.Reason, "was "+n.Was) {
			t.Errorf("%s is planned %s: %s; want %s", name, n.Action, n.Reason, action)
		}
	}
	if diff := cmp.Diff(was, got); diff != "" {
		t.Errorf("former names (-want +got):\n%s", diff)
	}
}

// I11: if the folder of a cluster is renamed, its machines stay the same. They are done.
func TestI11ARenamedClusterIsDoneAndNotTouched(t *testing.T) {
	t.Parallel()
	f := newClusters(t, nil, fleet.Cluster{Name: "harbour", ControlPlanes: 1, Workers: 1})
	if r, _ := provisionCluster(t, f, "harbour"); r.status != exitDone {
		t.Fatalf("status %d\n%s%s", r.status, r.out, r.err)
	}
	move(t, f, "harbour", "harbour-north")
	shows(t, planned(t, f, "harbour-north"), api.ActionDone, map[string]string{"node-01": "harbour/node-01", "node-02": "harbour/node-02"})
	r, last := provisionCluster(t, f, "harbour-north")
	if diff := cmp.Diff(map[string]string{"node-01": "Ready", "node-02": "Ready"}, states(last)); diff != "" || r.status != exitDone {
		t.Errorf("status %d, last states (-want +got):\n%s", r.status, diff)
	}
	if diff := cmp.Diff([]int{1, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
	// From now on the cluster has the new name, and nothing with the old name is left.
	shows(t, planned(t, f, "harbour-north"), api.ActionDone, map[string]string{"node-01": "", "node-02": ""})
	status := provision(t, "status", "--config", f.ConfigFile(), "-o", "wide")
	if strings.Contains(status.out, "harbour ") || len(regexp.MustCompile(`(?m)^harbour-north +node-`).FindAllString(status.out, -1)) != 2 {
		t.Errorf("the status is\n%s", status.out)
	}
}

// I11: a machine that was installed and does not answer is left alone until the user names it. This
// is so under every name, at every address, and in every cluster.
func TestI11AnInstalledMachineThatIsSilentIsLeftAloneUnderEveryName(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "installs many machines")
	for name, rename := range map[string]func(t *testing.T, f *fleet.Fleet) (cluster, node, was string){
		"another name and address": func(t *testing.T, f *fleet.Fleet) (string, string, string) {
			t.Helper()
			move(t, f, "prod/node-01.yaml", "prod/crane-01.yaml")
			move(t, f, "../configs/prod/node-01.yaml", "../configs/prod/crane-01.yaml")
			edit(t, f, "configs/prod/crane-01.yaml", "node-01", "crane-01")
			renumber(t, f, "prod/crane-01.yaml")
			return "prod", "crane-01", "prod/node-01"
		},
		"another cluster and address": func(t *testing.T, f *fleet.Fleet) (string, string, string) {
			t.Helper()
			move(t, f, "prod", "north")
			renumber(t, f, "north/node-01.yaml")
			return "north", "node-01", "prod/node-01"
		},
		"the address alone": func(t *testing.T, f *fleet.Fleet) (string, string, string) {
			t.Helper()
			renumber(t, f, "prod/node-01.yaml")
			return "prod", "node-01", ""
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newClusters(t, nil, one)
			if r, _ := provisionCluster(t, f, "prod"); r.status != exitDone {
				t.Fatalf("status %d\n%s%s", r.status, r.out, r.err)
			}
			cluster, node, was := rename(t, f)
			shows(t, planned(t, f, cluster), api.ActionHold, map[string]string{node: was})
			remedy := "provision config apply --cluster " + cluster + " --node " + node // it still runs at its old address, so it needs no wipe
			for range 2 {
				r, last := provisionCluster(t, f, cluster)
				if e := last[node]; r.status != exitRefused || e.State != "Held" || e.Cause != "already configured" || !strings.Contains(e.Hint, remedy) {
					t.Errorf("status %d, last event %+v; want it held, with the advice %s", r.status, e, remedy)
				}
			}
			if diff := cmp.Diff([]int{1}, powerOns(f)); diff != "" {
				t.Errorf("power-ons (-want +got):\n%s", diff)
			}
			if p := planned(t, f, cluster, "--reinstall", node, "--accept-data-loss")[node]; p.Action != api.ActionInstall {
				t.Errorf("with --reinstall, the node is planned %s: %s", p.Action, p.Reason)
			}
		})
	}
}

// renumber gives a node an address that no machine has.
func renumber(t *testing.T, f *fleet.Fleet, file string) {
	t.Helper()
	ip := f.Machines()[0].IP
	edit(t, f, "nodes/"+file, "ip: "+ip.String(), "ip: "+ip.Prev().String())
}

// I11: if the files of two nodes are swapped, only the names of their machines change.
func TestI11SwappedFilesSwapTheNamesAlone(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1})
	if r, _ := installDemo(t, f); r.status != exitDone {
		t.Fatalf("status %d\n%s%s", r.status, r.out, r.err)
	}
	if r := provision(t, "hold", "node-01", "--cluster", "demo", "--reason", "fan", "--config", f.ConfigFile()); r.status != exitDone {
		t.Fatalf("hold: status %d\n%s", r.status, r.err)
	}
	swapFiles(t, f, "demo/node-01.yaml", "demo/node-02.yaml")
	nodes := planned(t, f, "demo")
	if n := nodes["node-01"]; n.Action != api.ActionDone || n.Was != "demo/node-02" {
		t.Errorf("node-01 is %s, was %q: %s", n.Action, n.Was, n.Reason)
	}
	if n := nodes["node-02"]; n.Action != api.ActionHold || n.Was != "demo/node-01" || n.Cause != api.CauseHeld {
		t.Errorf("node-02 is %s, was %q: %s", n.Action, n.Was, n.Reason)
	}
}

// I11: a hold belongs to the machine and its BMC. It moves with them to another cluster, where it
// is released under the new name.
func TestI11AHeldMachineThatMovesToAnotherClusterStaysHeld(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1})
	on := func(args ...string) result {
		t.Helper()
		return provision(t, append(args, "--config", f.ConfigFile())...)
	}
	if r := on("hold", "node-01", "--cluster", "demo", "--reason", "memory is being replaced"); r.status != exitDone {
		t.Fatalf("hold: status %d\n%s", r.status, r.err)
	}
	defaults, err := os.ReadFile(filepath.Join(folderOf(f), "nodes/demo/_defaults.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	move(t, f, "demo/node-01.yaml", "depot/store-03.yaml")
	put(t, f, "nodes/depot/_defaults.yaml", string(defaults))
	n := planned(t, f, "depot")["store-03"]
	if n.Action != api.ActionHold || n.Cause != api.CauseHeld || !strings.Contains(n.Reason, "memory is being replaced") {
		t.Errorf("the held node is planned %s: %s", n.Action, n.Reason)
	}
	if r := on("--cluster", "depot", "--yes"); r.status != exitRefused {
		t.Errorf("a run ended with status %d", r.status)
	}
	untouched(t, f.Machines()[0])
	if r := on("hold", "--cluster", "depot"); !strings.Contains(r.out, "store-03") {
		t.Errorf("the holds are\n%s", r.out)
	}
	if r := on("release", "store-03", "--cluster", "depot"); r.status != exitDone {
		t.Errorf("release: status %d\n%s", r.status, r.err)
	}
	if n := planned(t, f, "depot")["store-03"]; n.Action != api.ActionInstall {
		t.Errorf("after the release, the node is planned %s: %s", n.Action, n.Reason)
	}
}

// I11: one commit gives three Ready control planes another cluster, and addresses that they do not
// have yet. A daemon that installs by itself leaves them alone.
func TestI11ADaemonLeavesAClusterAloneThatWasRenamedAndRenumbered(t *testing.T) {
	t.Parallel()
	f := newClusters(t, nil, fleet.Cluster{Name: "harbour", ControlPlanes: 3})
	edit(t, f, "provision.yaml", "talos:\n", "serve:\n  autoInstall: true\ntalos:\n")
	if r, _ := provisionCluster(t, f, "harbour"); r.status != exitDone {
		t.Fatalf("status %d\n%s%s", r.status, r.out, r.err)
	}
	d := startDaemon(t, f)
	d.until("the first look", func() bool { return d.marks()["harbour/node-03"] != "" })
	d.afterEdit(func() {
		move(t, f, "harbour", "harbour-north")
		edit(t, f, "nodes/harbour-north/_defaults.yaml", "netmask", "labels: {row: a}\nnetmask")
		for i, m := range f.Machines() {
			free := f.Machines()[0].IP
			for range i + 1 {
				free = free.Prev()
			}
			edit(t, f, "nodes/harbour-north/"+m.Name+".yaml", "ip: "+m.IP.String(), "ip: "+free.String())
		}
	})
	d.stays("no run begins by itself", func() bool { return len(d.runs()) == 0 })
	if diff := cmp.Diff([]int{1, 1, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
}

// I11: a node that somebody else installed gets another name and address. The daemon has seen its
// BMC before, so it leaves the node to a person.
func TestI11ADaemonLeavesAMachineAloneThatOthersInstalledAndRenamed(t *testing.T) {
	t.Parallel()
	f := autoFleet(t, fleet.Config{Nodes: 2, PerChassis: 1})
	m := f.Machines()[0]
	if err := m.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
		t.Fatal(err)
	}
	d := startDaemon(t, f)
	d.until("the first look", func() bool { return d.marks()["demo/node-01"] != "" })
	d.afterEdit(func() {
		move(t, f, "demo/node-01.yaml", "demo/crane-01.yaml")
		renumber(t, f, "demo/crane-01.yaml")
	})
	d.stays("no run begins by itself", func() bool { return len(d.runs()) == 0 })
	untouched(t, m)
}

// I11: the files of two nodes are swapped. The node that is no longer to be installed must not show
// the state of the machine that had its name.
func TestI11ANameDoesNotShowTheMachineThatLeftIt(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1, Adjust: func(m *fleet.Machine) { m.Install = m.Name == "node-01" }})
	if r, last := installDemo(t, f); r.status != exitDone || last["node-01"].State != "Maintenance" {
		t.Fatalf("status %d\n%s%s", r.status, r.out, r.err)
	}
	move(t, f, "demo/node-01.yaml", "demo/other.yaml")
	move(t, f, "demo/node-02.yaml", "demo/node-01.yaml")
	move(t, f, "demo/other.yaml", "demo/node-02.yaml")
	if r, last := installDemo(t, f); r.status != exitDone || last["node-02"].State != "Maintenance" {
		t.Fatalf("status %d\n%s%s", r.status, r.out, r.err)
	}
	if diff := cmp.Diff(map[string]string{"node-02": "Maintenance"}, status(t, f)); diff != "" {
		t.Errorf("the status (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]int{1, 0}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
}

// swapFiles gives each of two machines the name of the other.
func swapFiles(t *testing.T, f *fleet.Fleet, one, other string) {
	t.Helper()
	move(t, f, one, "spare")
	move(t, f, other, one)
	move(t, f, "spare", other)
}
