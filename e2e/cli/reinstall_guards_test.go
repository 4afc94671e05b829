package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestI16AnInstallDiskWithCephIsOverwrittenOnlyIfItIsNamed(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 1, func(m *fleet.Machine) {
		m.Devices = []talosnode.Device{{Path: "/dev/vda", Size: 1 << 40, Serial: "BOOT"}, {Path: "/dev/vdb", Size: 1 << 40, Serial: "OSD"}}
		err := m.Disk.Update(func(d *talosnode.DiskState) {
			d.Add(talosnode.Partition{Disk: "/dev/vdb", Label: "ceph-data", Filesystem: "bluestore", Size: 16 << 30})
		})
		if err != nil {
			t.Error(err)
		}
	})
	m := s.machine("node-02")
	edit(t, s.Fleet, "configs/prod/node-02.yaml", "disk: /dev/vda", "disk: /dev/vdb")
	old, reinstall := partitions(m), strings.Fields("--node node-02 --reinstall node-02 --no-drain --yes")
	s.provision(reinstall...).says(t, exitRefused, "ceph-data on /dev/vdb")
	if diff := cmp.Diff(old, partitions(m)); diff != "" {
		t.Errorf("partitions (-want +got):\n%s", diff)
	}
	s.wantHarmed()

	s.provision(append(reinstall, "--wipe-volumes", "ceph-data,/dev/vdb")...).says(t, exitDone, "all of /dev/vda", "all of /dev/vdb, with ceph-data")
	now := m.Partitions()
	if len(now) == 0 || slices.ContainsFunc(now, func(p talosnode.Partition) bool { return p.Disk != "/dev/vdb" || old[p.Label] == p.UUID }) {
		t.Errorf("it has %+v, want only new partitions on /dev/vdb", now)
	}
}

func TestI17AReinstallationPassesWindowsChecksAndHooks(t *testing.T) {
	t.Parallel()
	s, dir := running(t, 1, 2, nil), t.TempDir()
	log, sick := filepath.Join(dir, "log"), filepath.Join(dir, "sick")
	s.policy(strings.NewReplacer("LOG", log, "SICK", sick).Replace(`
  windows: [{cron: "0 0 29 2 *", duration: 1m}]
  checks: [{name: storage, program: [test, '!', -e, SICK]}]
  hooks: [{name: noout, around: node, before: {program: [sh, -c, 'echo set >>LOG']}, after: {program: [sh, -c, 'echo unset >>LOG']}}]`))
	writeFile(t, sick, "")
	reinstall := strings.Fields("--node node-[02-03] --reinstall node-[02-03] --yes")
	s.provision(reinstall...).says(t, exitRefused, "--outside-window", "storage")
	reinstall = append(reinstall, "--outside-window")
	s.provision(reinstall...).says(t, exitRefused, "storage")
	s.wantHarmed()
	if err := os.Remove(sick); err != nil {
		t.Fatal(err)
	}
	s.provision(reinstall...).says(t, exitRefused, "--no-drain") // it has no Kubernetes API
	s.provision(append(reinstall, "--no-drain")...).says(t, exitDone, "storage", "noout")
	s.wantHarmed("node-02", "node-03")
	if got := textOf(t, log); got != "set\nunset\nset\nunset\n" {
		t.Errorf("the hook wrote %q", got)
	}
}

// The hook closes the windows by an edit of the inventory, which a run without a daemon must read before the second node.
func TestI17AReinstallationDrainsAndFollowsTheInventory(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}, Kubernetes: true, TimeScale: 0.01})
	api, defaults := s.Kubernetes("prod"), filepath.Join(folderOf(s.Fleet), "nodes/prod/_defaults.yaml")
	if err := api.AddPod(t.Context(), kubeapi.Pod{Name: "debug", Node: "node-02"}); err != nil {
		t.Fatal(err)
	}
	s.budgetUntilCordon("node-02")
	one := strings.Fields("--node node-02 --reinstall node-02 --yes")
	s.provision(one...).says(t, exitRefused, "--evict-bare-pods", "--no-drain")
	s.wantHarmed()
	s.provision(append(one, "--evict-bare-pods")...).says(t, exitDone, "node-02 is cordoned and drained first")
	pods, err := api.Client.CoreV1().Pods("default").List(t.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=node-02"})
	if err != nil || len(pods.Items) > 0 || s.cordoned() != nil {
		t.Errorf("pods %v, %v; cordoned %v", pods, err, s.cordoned())
	}

	both := []string{"node-02", "node-03"}
	for _, node := range both {
		s.setUnschedulable(node, "true")
	}
	s.policy(`
  #windows: [{cron: "0 0 29 2 *", duration: 1m}]
  hooks: [{name: close, around: node, before: {program: ["true"]}, after: {program: [sed, -i, 's/^  #windows/  windows/', ` + defaults + `]}}]`)
	s.provision("--node", "node-[02-03]", "--reinstall", "node-[02-03]", "--yes").says(t, exitRefused, "1 done", "--outside-window")
	if diff := cmp.Diff(both, s.cordoned()); diff != "" {
		t.Errorf("the cordons of somebody else (-want +got):\n%s", diff)
	}
}

func TestStatusDoesNotShowADeletedNodeOfAStoppedRun(t *testing.T) {
	t.Parallel()
	f := newClusters(t, func(m *fleet.Machine) { m.Faults.NeverReady = m.Role == fleet.RoleWorker }, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})
	p := startProcessOn(t, f, "prod")
	p.await("the installed worker", func(e store.Event) bool { return e.Node == "node-02" && e.State == "Installed" })
	if err := p.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	p.end()
	shown := func() bool {
		r := provision(t, "status", "--config", f.ConfigFile())
		r.says(t, exitDone, "node-01")
		return strings.Contains(r.out, "node-02")
	}
	if !shown() {
		t.Error("it is not shown while it has its file")
	}
	if err := os.Remove(filepath.Join(folderOf(f), "nodes/prod/node-02.yaml")); err != nil {
		t.Fatal(err)
	}
	if shown() {
		t.Error("it is still shown")
	}
}
