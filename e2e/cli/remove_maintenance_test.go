package cli_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// toMaintenance resets a node whose static address is also its lease.
func (s upgradeSite) toMaintenance(node string, args ...string) result {
	s.t.Helper()
	return s.remove(node, append([]string{"--to-maintenance", "--accept-dhcp", "--yes"}, args...)...)
}

func (s upgradeSite) onNode(command, node string, args ...string) result {
	s.t.Helper()
	return provision(s.t, append([]string{command, "--node", node, "--config", s.ConfigFile(), "--cluster", "prod"}, args...)...)
}

// wiped returns the labels of all partitions that a machine has lost, and fails the test for a power cut.
func (s upgradeSite) wiped(node string) (labels []string) {
	s.t.Helper()
	for _, harm := range s.machine(node).Harms() {
		if harm.Wipe != talosnode.WipeByReset {
			s.t.Errorf("%s suffered %+v", node, harm)
		}
		for _, p := range harm.Lost {
			labels = append(labels, p.Label)
		}
	}
	slices.Sort(labels)
	return labels
}

func TestANodeIsResetToMaintenanceAndInstalledAgainWithItsVolumes(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, TalosVersion: after, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}, Adjust: func(m *fleet.Machine) {
		m.AddVolume("ETCD", "/dev/vdb")
		m.AddVolume("archive", "/dev/vda")
		m.AddEncryptedVolume("vault", "/dev/vdb", true, false)
	}})
	m := s.machine("node-03")
	had, powerOns := partitions(m), m.BMC().PowerOns()
	var plan remove.RemovalPlan
	if r := s.toMaintenance("node-03", "--dry-run", "-o", "json"); json.Unmarshal([]byte(r.out), &plan) != nil {
		t.Fatalf("no plan: %s%s", r.out, r.err)
	}
	want := [][]string{
		{"STATE, EPHEMERAL on /dev/vda", "ETCD on /dev/vdb"},
		{"Talos " + after + " on /dev/vda", "EFI, META, archive (user volume) on /dev/vda", "vault (user volume) on /dev/vdb"},
	}
	if diff := cmp.Diff(want, [][]string{plan.Destroys, plan.Keeps}); diff != "" {
		t.Errorf("destroyed and kept (-want +got):\n%s", diff)
	}

	s.toMaintenance("node-03").says(t, exitDone, "/dev/vda\n  ETCD on /dev/vdb\n", "provision release node-03 --cluster prod")
	if m.Disk.State().Configured() || m.Disk.State().EtcdMember != 0 || len(s.etcdMembers()) != 2 || len(s.nodeObjects()) != 2 {
		t.Errorf("etcd has %v, and Kubernetes %v", s.etcdMembers(), s.nodeObjects())
	}
	// It is no member now, also for commands that know the state only through a daemon.
	daemon := startDaemon(t, s.Fleet)
	provision(t, "cluster", "health", "--config", s.ConfigFile()).says(t, exitDone)
	provision(t, "config", "diff", "--config", s.ConfigFile()).says(t, exitDone)
	daemon.stop()
	s.onNode("install", "node-03", "--yes").says(t, exitRefused, "provision release node-03")
	s.onNode("release", "node-03").says(t, exitDone)
	s.onNode("install", "node-03", "--yes").says(t, exitDone)

	has := partitions(m)
	if len(s.etcdMembers()) != 3 || len(s.nodeObjects()) != 3 {
		t.Errorf("etcd has %v, and Kubernetes %v", s.etcdMembers(), s.nodeObjects())
	}
	if has["u-archive"] != had["u-archive"] || has["u-vault"] != had["u-vault"] || has["ETCD"] == had["ETCD"] || len(has) != len(had) {
		t.Errorf("it had %v, and has %v", had, has)
	}
	if diff := cmp.Diff([]string{"EPHEMERAL", "ETCD", "STATE"}, s.wiped("node-03")); diff != "" {
		t.Errorf("wiped (-want +got):\n%s", diff)
	}
	if boots := m.Boots(); m.BMC().PowerOns() != powerOns || len(boots) != 2 || boots[1].Source != "disk" {
		t.Errorf("%d more power-ons, and the boots %+v", m.BMC().PowerOns()-powerOns, boots)
	}
}

func TestI16AResetRefusesWhatItCannotKeep(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 3}}, Adjust: func(m *fleet.Machine) {
		switch m.Name {
		case "node-02":
			m.AddDirectory("cache")
			m.AddEncryptedVolume("sealed", "/dev/vdb", true)
			m.AddVolume("archive", "/dev/vdb")
		case "node-03":
			m.SchematicArgs = "talos.config=http://127.0.0.1:1/config"
		case "node-04":
			m.SchematicArgs = "ip=" + m.IP.String() + ":::255.255.255.0::eth0"
		}
	}})
	s.toMaintenance("node-01").says(t, exitRefused, "single-node")
	s.toMaintenance("node-02").says(t, exitRefused, "--wipe-volumes cache,sealed")
	s.remove("node-02", "--to-maintenance", "--yes", "--wipe-volumes", "cache,sealed").says(t, exitRefused, "static-address", "--accept-dhcp")
	s.toMaintenance("node-03").says(t, exitRefused, "no-maintenance", "talos.config")
	s.toMaintenance("node-02", "--dead").says(t, exitUsage)
	s.remove("node-02", "--accept-dhcp", "--yes").says(t, exitUsage)
	s.remove("node-04", "--to-maintenance", "--dry-run").says(t, exitDone)
	s.wantHarmed()

	s.toMaintenance("node-02", "--wipe-volumes", "cache,sealed").says(t, exitDone)
	if diff := cmp.Diff([]string{"EPHEMERAL", "STATE", "u-sealed"}, s.wiped("node-02")); diff != "" {
		t.Errorf("wiped (-want +got):\n%s", diff)
	}

	// A config does not run the installer, so only a wipe gives the node another version.
	s.onNode("release", "node-02").says(t, exitDone)
	m := s.machine("node-02")
	older := func(d *talosnode.DiskState) { d.Version = "v1.13.1" }
	if err := errors.Join(m.PowerOff(t.Context()), m.Disk.Update(older), m.PowerOn(t.Context(), redfishtest.Boot{})); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(patience); !strings.Contains(s.onNode("plan", "node-02").out, "v1.13.1"); {
		if time.Now().After(deadline) {
			t.Fatal("node-02 has not booted")
		}
	}
	s.onNode("install", "node-02", "--yes").says(t, exitRefused, "set its talosVersion to v1.13.1")
	s.onNode("install", "node-02", "--yes", "--reinstall", "node-02").says(t, exitDone, "all of /dev/vda")
	if version := m.Disk.State().Version; version != before {
		t.Errorf("its disk has Talos %s", version)
	}
}

// I8, I16: after each kill, a command without the flag is refused, and one with it continues.
func TestI8AKilledResetGoesOnAndNeverBecomesAWipe(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	for _, at := range []string{"remove it from etcd", "wait until", "record that"} {
		p := startCommand(t, "remove", "node-03", "--config", s.ConfigFile(), "--cluster", "prod", "--to-maintenance", "--accept-dhcp", "--yes", "-o", "json")
		p.await(at, func(e store.Event) bool { return strings.HasPrefix(e.Message, at) })
		_ = p.cmd.Process.Signal(syscall.SIGKILL) // it may have ended
		p.end()
		s.remove("node-03", "--yes").says(t, exitRefused, "add --to-maintenance")
	}
	s.toMaintenance("node-03").says(t, exitDone)
	if diff := cmp.Diff([]string{"EPHEMERAL", "STATE"}, slices.Compact(s.wiped("node-03"))); diff != "" {
		t.Errorf("wiped (-want +got):\n%s", diff)
	}
	if len(s.etcdMembers()) != 2 || len(s.nodeObjects()) != 2 || !s.machine("node-03").Powered() {
		t.Errorf("etcd has %v, and Kubernetes %v", s.etcdMembers(), s.nodeObjects())
	}
}

func TestADaemonDoesNotInstallAResetNodeByItself(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve:\n  autoInstall: true\ntalos:\n")
	d := startDaemon(t, s.Fleet)
	waits := func() bool { return len(d.runs()) == 0 && !s.machine("node-02").Disk.State().Configured() }
	s.toMaintenance("node-02").says(t, exitDone)
	s.onNode("release", "node-02").says(t, exitDone)
	d.afterEdit(func() {
		edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: true", "install: true\ndns1: 127.0.0.53")
	})
	d.stays("it waits in maintenance mode, even without its hold", waits)
	s.onNode("install", "node-02", "--yes").says(t, exitDone)
	if len(s.nodeObjects()) != 2 {
		t.Errorf("Kubernetes has %v", s.nodeObjects())
	}
}
