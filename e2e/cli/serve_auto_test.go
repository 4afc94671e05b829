package cli_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// autoFleet returns a fleet in which only the first node is marked install: true. Its daemon
// installs a node by itself if a change of the inventory marks it so.
func autoFleet(t *testing.T, config fleet.Config) *fleet.Fleet {
	t.Helper()
	adjust := config.Adjust
	config.Adjust = func(m *fleet.Machine) {
		m.Install = m.Name == "node-01"
		if adjust != nil {
			adjust(m)
		}
	}
	f := startFleet(t, config)
	edit(t, f, "provision.yaml", "talos:\n", "serve:\n  autoInstall: true\ntalos:\n")
	return f
}

// mark marks a node install: true.
func mark(t *testing.T, f *fleet.Fleet, node string) {
	t.Helper()
	edit(t, f, "nodes/demo/"+node+".yaml", "install: false", "install: true")
}

// marks returns what the daemon has recorded about the install of each node. It reads a copy of the
// daemon's state.
func (d *daemonProcess) marks() map[string]string {
	d.t.Helper()
	file, err := os.Create(filepath.Join(d.t.TempDir(), "copy.db"))
	if err != nil {
		d.t.Fatal(err)
	}
	if err := errors.Join(d.Backup(d.t.Context(), file), file.Close()); err != nil {
		d.t.Fatal(err)
	}
	state, err := store.OpenReadOnly(file.Name())
	if err != nil {
		d.t.Fatal(err)
	}
	marks, err := state.Marks()
	machines, errMachines := state.Machines()
	if err := errors.Join(err, errMachines, state.Close()); err != nil {
		d.t.Fatal(err)
	}
	for _, m := range machines {
		marks[m.NodeID()] = marks[m.ID]
	}
	return marks
}

func TestWhatACommitMarksIsInstalledOnceAndNothingElse(t *testing.T) {
	t.Parallel()
	f := autoFleet(t, fleet.Config{Nodes: 3})
	d := startDaemon(t, f)
	// I6: nodes that are there when the daemon starts for the first time are not installed, not
	// even after an unrelated change.
	d.afterEdit(func() { put(t, f, "nodes/demo/notes.txt", "racked\n") })
	d.stays("no run begins by itself", func() bool { return len(d.runs()) == 0 })

	d.afterEdit(func() { mark(t, f, "node-02") })
	run := d.finished()
	if run.By != "a change of the inventory" || run.Nodes != 1 || len(run.Summary.Done) != 1 || run.Summary.Done[0].Name != "node-02" {
		t.Errorf("the run is %+v, %+v; want node-02 alone", run, run.Summary)
	}
	// The run does not start again if a file is touched, if a comment is added, or if the daemon
	// restarts.
	d.afterEdit(func() { edit(t, f, "nodes/demo/node-02.yaml", "install: true", "install: true # at last") })
	if err := os.Chtimes(filepath.Join(folderOf(f), "nodes/demo/node-02.yaml"), time.Now(), time.Now()); err != nil {
		t.Fatal(err)
	}
	d.stop()
	d = startDaemon(t, f)

	// While autoInstall is off, the daemon records the change and installs nothing. When
	// autoInstall is on again, it still installs nothing.
	edit(t, f, "provision.yaml", "autoInstall: true", "autoInstall: false")
	d.reload()
	d.afterEdit(func() { mark(t, f, "node-03") })
	d.until("a note of node-03", func() bool { return d.marks()["demo/node-03"] != "off" })
	edit(t, f, "provision.yaml", "autoInstall: false", "autoInstall: true")
	d.reload()
	d.stays("no other run begins by itself", func() bool {
		runs := d.runs()
		return len(runs) == 1 && runs[0].ID == run.ID
	})
	if diff := cmp.Diff([]int{0, 1, 0}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
}

func TestAFailedNodeIsTriedAgainWhenItsFilesChange(t *testing.T) {
	t.Parallel()
	f := autoFleet(t, fleet.Config{Nodes: 3, Adjust: func(m *fleet.Machine) {
		if m.Name == "node-02" {
			m.Password = "another-password"
		}
	}})
	// I2: the daemon never installs a node by itself if the node runs a configured Talos.
	configured := f.Machines()[2]
	if _, err := talosnode.StartConfigured(t.Context(), talosnode.Config{Address: configured.IP.String(), Version: "v1.13.9"}); err != nil {
		t.Fatal(err)
	}
	d := startDaemon(t, f)
	d.until("the first look", func() bool { return d.marks()["demo/node-02"] == "off" })
	d.afterEdit(func() {
		mark(t, f, "node-02")
		mark(t, f, "node-03")
	})
	first := d.finished()
	d.until("both nodes to be tried", func() bool { return d.node("node-02") == "Failed" && d.node("node-03") == "Held" })

	put(t, f, "right-password", "another-password\n")
	d.afterEdit(func() {
		edit(t, f, "nodes/demo/node-03.yaml", "install: true", "dns0: 9.9.9.9\ninstall: true")
		edit(t, f, "nodes/demo/node-02.yaml", "bmc:\n", "bmc:\n  passwordFile: "+filepath.Join(folderOf(f), "right-password")+"\n")
	})
	d.until("the failed node to be installed", func() bool { return d.node("node-02") == "Maintenance" })
	second := d.finished(first.ID)
	if second.Nodes != 1 || len(second.Summary.Done) != 1 || second.Summary.Done[0].Name != "node-02" {
		t.Errorf("tried again: %+v, %+v; want node-02 alone", second, second.Summary)
	}
	untouched(t, f.Machines()[0], configured)
}

// A commit marks a node during a run of its cluster. The node waits for the end of that run.
func TestWhatACommitMarksWaitsForTheRunOfItsCluster(t *testing.T) {
	t.Parallel()
	f := autoFleet(t, fleet.Config{Nodes: 2})
	resume := f.PausePOST()
	d := startDaemon(t, f)
	d.until("the first look", func() bool { return d.marks()["demo/node-02"] == "off" })
	events := d.watch()
	byHand := d.begin()
	await(t, events, "the power-on", in("node-01", "PowerCycled", ""))
	d.afterEdit(func() { mark(t, f, "node-02") })
	if runs := d.runs(); len(runs) != 1 || !runs[0].Finished.IsZero() {
		t.Fatalf("runs: %+v, want the first under way", runs)
	}
	resume()
	alone := await(t, events, "the second node", in("node-02", "Maintenance", ""))
	if alone.Run == byHand.ID {
		t.Errorf("node-02 was taken into run %s", byHand.ID)
	}
	if diff := cmp.Diff([]int{1, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
	nodes, err := d.Nodes(t.Context(), "demo")
	if err != nil || len(nodes) != 2 || nodes[0].State != "Maintenance" || nodes[1].Since.Before(nodes[0].Since) {
		t.Errorf("nodes: %+v, %v; want node-02 after node-01", nodes, err)
	}
}
