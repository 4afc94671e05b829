package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// growingCluster is a fleet of which `cluster init` has laid out the first two machines, a control plane and a worker.
type growingCluster struct {
	*fleet.Fleet
	t *testing.T
}

func bootDisk(serial string) talosnode.Device {
	return talosnode.Device{Path: "/dev/nvme0n1", Size: 480e9, Model: "Boot 480", Transport: "nvme", Serial: serial, Symlinks: []string{"/dev/disk/by-id/nvme-" + serial}}
}

func newGrowingCluster(t *testing.T, machines int) growingCluster {
	t.Helper()
	g := growingCluster{t: t, Fleet: startFleet(t, fleet.Config{
		Nodes: machines, PerChassis: 1, TalosVersion: "v1.14.1", TimeScale: 0.01, InstallTime: 100 * time.Millisecond, ReadyTime: 50 * time.Millisecond,
		Adjust: func(m *fleet.Machine) {
			m.SetCards(fleet.Card{Name: "eno1", NoCable: true}, fleet.Card{Name: "eno2"})
			m.Devices = []talosnode.Device{{Path: "/dev/sda", Size: 8e12, Model: "Data", Transport: "sata", Serial: "D-" + m.Name}, bootDisk("B-" + m.Name)}
		},
	})}
	forget(t, g.Fleet, nil)
	edit(t, g.Fleet, "nodes/demo/_defaults.yaml", "interface: eth0\n", "")
	edit(t, g.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1s")
	g.discover(0).says(t, exitDone)
	g.discover(1).says(t, exitDone)
	g.do("install --yes").says(t, exitDone)
	g.do(fmt.Sprintf("cluster init --control-planes node-01 --endpoint https://k8s.example.com:6443 --addresses %s-%s", g.Machines()[0].IP, g.Machines()[machines-1].IP)).says(t, exitDone)
	return g
}

func (g growingCluster) do(command string) result {
	g.t.Helper()
	return provision(g.t, append(strings.Fields(command), "--config", g.ConfigFile(), "--cluster", "demo")...)
}

func (g growingCluster) discover(machine int, more ...string) result {
	g.t.Helper()
	return g.do("inventory discover --install --write --bmc " + g.Machines()[machine].BMC().URL() + " " + strings.Join(more, " "))
}

// noState is the flag for a command in a fresh clone.
func (g growingCluster) noState() string { return "--state " + filepath.Join(g.t.TempDir(), "none") }

func TestANewNodeStopsNothingAndOneCommitTakesItToReady(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 5)
	g.discover(2).says(t, exitDone)
	r, last := provisionCluster(t, g.Fleet, "demo")
	if diff := cmp.Diff(map[string]string{"node-01": "Ready", "node-02": "Ready", "node-03": "Maintenance"}, states(last)); diff != "" || r.status != exitDone {
		t.Fatalf("status %d, last states (-want +got):\n%s\n%s", r.status, diff, r.err)
	}

	g.discover(3).says(t, exitDone) // one new node is in maintenance, and one is off
	g.do("plan").says(t, exitDone, "`provision cluster init demo` completes it")
	for _, command := range []string{
		"inventory validate", "cluster health", "config diff", "config apply --dry-run --no-drain", "cluster kubeconfig --out " + filepath.Join(t.TempDir(), "k"),
		"upgrade --dry-run --no-drain --running-kubernetes v1.36.0",
		"config render --node node-02 --out " + filepath.Join(t.TempDir(), "c") + " " + g.noState(),
	} {
		if r := g.do(command); r.status != exitDone {
			t.Errorf("%s: status %d\n%s%s", command, r.status, r.out, r.err)
		}
	}
	// The fleet has no Kubernetes API, so the plan of a removal is refused for that alone.
	if r := g.do("remove node-02 --dry-run"); r.status == exitUsage || strings.Contains(r.out, "node-03") || strings.Contains(r.out, "node-04") {
		t.Errorf("remove: status %d\n%s%s", r.status, r.out, r.err)
	}

	// I11, I20: an installed node without its role is no new node.
	edit(t, g.Fleet, "nodes/demo/node-02.yaml", "role: worker", "rol: worker")
	for _, state := range []string{"", g.noState()} {
		g.do("plan --node node-02 "+state).says(t, exitFailed, "has no role")
		g.do("config diff "+state).says(t, exitFailed, "node-02", "has no role")
	}
	g.do("plan --node node-02 --reinstall node-02").says(t, exitFailed, "cannot be installed")
	g.do("cluster health").says(t, exitFailed, "has no role")
	edit(t, g.Fleet, "nodes/demo/node-02.yaml", "rol: worker", "role: worker")

	if err := os.Remove(filepath.Join(folderOf(g.Fleet), "nodes/demo/node-04.yaml")); err != nil {
		t.Fatal(err)
	}
	edit(t, g.Fleet, "provision.yaml", "talos:\n", "serve:\n  autoInstall: true\ntalos:\n")
	d := startDaemon(t, g.Fleet)
	d.until("the first comparison", func() bool { return d.isEqual(2) })
	d.afterEdit(func() { g.discover(3).says(t, exitDone) })
	d.until("the unfinished node", func() bool { return d.node("node-04") == "Maintenance" })
	d.afterEdit(func() { g.discover(3, "--complete", g.noState()).says(t, exitDone) })
	d.afterEdit(func() { g.discover(4, "--complete", g.noState()).says(t, exitDone) })
	d.until("both new nodes", func() bool { return d.node("node-04") == "Ready" && d.node("node-05") == "Ready" })
	for _, m := range g.Machines()[3:] {
		if disk := m.Disk.State().Device; disk != "/dev/nvme0n1" {
			t.Errorf("%s was installed on %q", m.Name, disk)
		}
	}
	d.afterEdit(func() { g.do("cluster init").says(t, exitDone) })
	g.do("install --yes").says(t, exitDone)
	if state := d.node("node-03"); state != "Ready" {
		t.Errorf("the node that cluster init has completed is %s", state)
	}
	if got := powerOns(g.Fleet); slices.Max(got) != 1 {
		t.Errorf("power-ons: %v", got)
	}
}

func TestAReplacedDiskIsNoticedAndTheNewOneProposed(t *testing.T) {
	t.Parallel()
	g := newGrowingCluster(t, 2)
	g.do("install --yes").says(t, exitDone)
	m := g.Machines()[1]
	g.do("bmc power off --node node-02 --yes").says(t, exitDone)
	if err := m.Disk.Wipe(); err != nil {
		t.Fatal(err)
	}
	m.Devices = []talosnode.Device{m.Devices[0], bootDisk("NEW")}

	g.do("install --yes --node node-02 --reinstall node-02 --until maintenance").says(t, exitDone)
	const remedy = "`provision cluster init demo --install-disk auto` writes installDisk: /dev/disk/by-id/nvme-NEW"
	g.do("plan").says(t, exitDone, remedy)
	g.do("install --yes --node node-02").says(t, exitFailed, remedy)
	g.do("cluster init").says(t, exitDone, "up to date", "/dev/disk/by-id/nvme-B-node-02, NOT FOUND", "/dev/nvme0n1 (480 GB Boot 480) is proposed")
	g.do("cluster init --install-disk auto").says(t, exitDone, "/dev/disk/by-id/nvme-NEW, now /dev/nvme0n1")
	g.do("install --yes --node node-02").says(t, exitDone)
	if state := m.Disk.State(); state.Device != "/dev/nvme0n1" || !state.Configured() {
		t.Errorf("Talos is on %q, with a config: %t", state.Device, state.Configured())
	}
}

func TestCompleteGuessesNoneOfTheDisksThatABMCLists(t *testing.T) {
	t.Parallel()
	profile, links := redfishtest.Supermicro(), make([]redfishtest.Document, 0, 2)
	for _, path := range []string{"/redfish/v1/Drives/1", "/redfish/v1/Drives/2"} {
		links = append(links, redfishtest.Document{"@odata.id": path})
		profile.Extra = append(profile.Extra, redfishtest.Extra{Path: path, Document: redfishtest.Document{"CapacityBytes": 480_000_000_000}})
	}
	g := growingCluster{t: t, Fleet: startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1, Profile: profile.Listing("Storage", redfishtest.Document{"Drives": links})})}
	file := filepath.Join(folderOf(g.Fleet), "nodes/demo/node-02.yaml")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	edit(t, g.Fleet, "nodes/demo/node-01.yaml", "install: true", "install: true\ninstallDisk: /dev/sda")
	ip := g.Machines()[1].IP.String()
	g.discover(1, "--complete --addresses", g.Machines()[0].IP.String()+"-"+ip).says(t, exitDone, "lists 2 disks")
	if text := textOf(t, file); !strings.Contains(text, "ip: "+ip) || strings.Contains(text, "installDisk") {
		t.Errorf("the new node's file is\n%s", text)
	}
}
