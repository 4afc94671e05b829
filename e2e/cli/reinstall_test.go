package cli_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
)

// readyCluster returns a fleet with a cluster that this program has taken to Ready.
func readyCluster(t *testing.T, adjust func(*fleet.Machine), cluster fleet.Cluster) *fleet.Fleet {
	t.Helper()
	f := newClusters(t, adjust, cluster)
	if r, _ := provisionCluster(t, f, cluster.Name); r.status != exitDone {
		t.Fatalf("status %d\n%s%s", r.status, r.out, r.err)
	}
	return f
}

// I12: a config may select none of the disks of a node. Before the program wipes a running node for
// such a config, it asks the node for its disks.
func TestI12AWorkerIsNotWipedForADiskThatItDoesNotHave(t *testing.T) {
	t.Parallel()
	f := readyCluster(t, func(m *fleet.Machine) {
		m.Devices = []talosnode.Device{{Path: "/dev/vda", Size: 1 << 40, Model: "BOOT"}}
	}, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})
	edit(t, f, "configs/prod/node-02.yaml", "disk: /dev/vda", "disk: /dev/nvme0n1")
	n := planned(t, f, "prod", "--node", "node-02", "--reinstall", "node-02")["node-02"]
	if n.Action != api.ActionHold || n.Cause != api.CauseInstallDisk || !strings.Contains(n.Reason, "/dev/vda") {
		t.Errorf("node-02 is planned %s, %s: %s; want it held, with the disks that it has", n.Action, n.Cause, n.Reason)
	}
	r, last := provisionCluster(t, f, "prod", "--node", "node-02", "--reinstall", "node-02")
	if r.status != exitRefused || last["node-02"].State != "Held" {
		t.Errorf("status %d, last event %+v", r.status, last["node-02"])
	}
	if diff := cmp.Diff([]int{1, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
}

// I13: the only copy of a cluster's data is wiped only if the user accepts that it is lost.
func TestI13TheOnlyControlPlaneIsReinstalledOnlyByWhoAcceptsTheLoss(t *testing.T) {
	t.Parallel()
	f := readyCluster(t, nil, one)
	n := planned(t, f, "prod", "--reinstall", "node-01")["node-01"]
	if n.Action != api.ActionHold || n.Cause != api.CauseEtcd || !strings.Contains(n.Hint, "--accept-data-loss") {
		t.Errorf("node-01 is planned %s, %s: %s -> %s", n.Action, n.Cause, n.Reason, n.Hint)
	}
	if r, _ := provisionCluster(t, f, "prod", "--reinstall", "node-01"); r.status != exitRefused {
		t.Errorf("status %d", r.status)
	}
	if diff := cmp.Diff([]int{1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
	r, last := provisionCluster(t, f, "prod", "--reinstall", "node-01", "--accept-data-loss")
	if r.status != exitDone || last["node-01"].State != "Ready" || bootstraps(f) != 2 {
		t.Errorf("status %d, %+v, %d bootstraps; want a new cluster", r.status, last["node-01"], bootstraps(f))
	}
}

// I13: control planes are reinstalled one at a time. Each leaves etcd before it is switched off,
// and is a member again before the next one leaves.
func TestI13ControlPlanesAreReinstalledOneAtATime(t *testing.T) {
	t.Parallel()
	f := readyCluster(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 3})
	for name, n := range planned(t, f, "prod", "--reinstall", "node-01,node-02", "--no-drain") {
		if want := name != "node-03"; strings.Contains(n.Reason, "etcd first") != want {
			t.Errorf("%s is planned %s: %s", name, n.Action, n.Reason)
		}
	}
	r := provision(t, "--config", f.ConfigFile(), "--cluster", "prod", "--yes", "-o", "json", "--reinstall", "node-01,node-02", "--no-drain")
	if r.status != exitDone {
		t.Fatalf("status %d\n%s%s", r.status, r.out, r.err)
	}
	if diff := cmp.Diff([]int{2, 2, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
	if n := bootstraps(f); n != 1 {
		t.Errorf("etcd was bootstrapped %d times, want once, because it ran all the time", n)
	}
	away, left := "", 0 // the control plane that is away, and how many have left etcd
	for line := range strings.Lines(r.out) {
		e := eventOf(t, line)
		switch {
		case strings.Contains(e.Message, "removed it from etcd"):
			if away != "" {
				t.Errorf("%s left etcd while %s was away", e.Node, away)
			}
			away, left = e.Node, left+1
		case e.State == "Ready" && e.Node == away:
			away = ""
		}
	}
	if left != 2 {
		t.Errorf("%d control planes left etcd, want 2", left)
	}
}

// I13: while one control plane is away, no other one is reinstalled.
func TestI13NoControlPlaneIsReinstalledWhileAnotherIsAway(t *testing.T) {
	t.Parallel()
	f := readyCluster(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 3})
	if err := f.Machines()[2].PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	n := planned(t, f, "prod", "--node", "node-01", "--reinstall", "node-01")["node-01"]
	if n.Action != api.ActionHold || n.Cause != api.CauseEtcd || !strings.Contains(n.Reason, "node-03") {
		t.Errorf("node-01 is planned %s, %s: %s", n.Action, n.Cause, n.Reason)
	}
	// The control plane that is away may be reinstalled.
	n = planned(t, f, "prod", "--node", "node-03", "--reinstall", "node-03", "--wipe-volumes", "EPHEMERAL")["node-03"]
	if n.Action != api.ActionInstall {
		t.Errorf("node-03, which is away, is planned %s, %s: %s", n.Action, n.Cause, n.Reason)
	}
}

// I13: control planes may get their addresses from DHCP alone. The program asks them at their last
// addresses.
func TestI13ControlPlanesWithoutStaticAddressesAreAskedToo(t *testing.T) {
	t.Parallel()
	f := readyCluster(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 3})
	for _, m := range f.Machines() {
		edit(t, f, "nodes/prod/"+m.Name+".yaml", "ip: "+m.IP.String()+"\n", "")
	}
	if n := planned(t, f, "prod", "--reinstall", "node-01", "--no-drain")["node-01"]; !strings.Contains(n.Reason, "etcd first") {
		t.Errorf("node-01 is planned %s, %s: %s", n.Action, n.Cause, n.Reason)
	}
}
