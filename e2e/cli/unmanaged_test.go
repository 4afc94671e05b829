package cli_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// inProd runs a command for the cluster prod.
func (s upgradeSite) inProd(args ...string) result {
	s.t.Helper()
	return provision(s.t, append(args, "--config", s.ConfigFile(), "--cluster", "prod")...)
}

func (s upgradeSite) deleteNodeFile(name string) {
	s.t.Helper()
	if err := os.Remove(filepath.Join(folderOf(s.Fleet), "nodes/prod", name+".yaml")); err != nil {
		s.t.Fatal(err)
	}
}

// unmanagedOf returns the members without a file in the JSON of a command.
func (s upgradeSite) unmanagedOf(args ...string) []api.UnmanagedMember {
	s.t.Helper()
	var report struct{ Unmanaged []api.UnmanagedMember }
	r := s.inProd(append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(r.out), &report); err != nil {
		s.t.Fatalf("%v: %v\n%s%s", args, err, r.out, r.err)
	}
	return report.Unmanaged
}

// runRemoval runs a printed command, and confirms it.
func (s upgradeSite) runRemoval(command string) result {
	s.t.Helper()
	return provision(s.t, append(strings.Fields(command)[1:], "--yes", "--config", s.ConfigFile())...)
}

// kill powers a machine off, and waits until Kubernetes has noticed.
func (s upgradeSite) kill(name string) {
	s.t.Helper()
	if err := s.machine(name).PowerOff(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	for deadline := time.Now().Add(patience); s.remove(name, "--dead", "--dry-run").status != exitDone; {
		if time.Now().After(deadline) {
			s.t.Fatalf("Kubernetes still reports %s as Ready", name)
		}
	}
}

func TestAMemberWithoutAFileIsDriftUntilThePrintedCommandHasRun(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 2}}})
	folder := filepath.Join(folderOf(s.Fleet), "nodes/prod")
	s.inProd("hold", "node-05", "--reason", "a repair").says(t, exitDone)
	s.deleteNodeFile("node-05")
	if err := os.Rename(filepath.Join(folder, "node-04.yaml"), filepath.Join(folder, "renamed.yaml")); err != nil {
		t.Fatal(err)
	}

	worker := api.UnmanagedMember{Name: "node-05", Role: "worker", Address: s.machine("node-05").IP.String(), Command: "provision remove node-05 --cluster prod"}
	worker.Release = "provision release node-05 --cluster prod"
	s.inProd("remove", "node-04", "--yes").says(t, exitUsage, "node-04") // its machine has a file
	if err := os.Rename(filepath.Join(folder, "renamed.yaml"), filepath.Join(folder, "node-04.yaml")); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{{"plan"}, {"cluster", "health"}} {
		if diff := cmp.Diff([]api.UnmanagedMember{worker}, s.unmanagedOf(command...)); diff != "" {
			t.Errorf("%v (-want +got):\n%s", command, diff)
		}
	}
	s.inProd("plan", "-o", "markdown").says(t, exitDone, worker.Command)
	s.inProd("cluster", "health").says(t, exitFailed, worker.Command, "healthy, but out of sync")
	if found := s.unmanagedOf("plan", "--node", "node-01"); found != nil {
		t.Errorf("a selection has %+v", found)
	}

	s.runRemoval(worker.Command).says(t, exitRefused, "a repair", "provision release node-05 --cluster prod") // I11
	s.inProd("release", "node-05").says(t, exitDone)
	s.runRemoval(worker.Command).says(t, exitDone, "cordon and drain node-05", "node-05 has left prod")
	if s.machine("node-05").Powered() {
		t.Error("node-05 is still on")
	}
	s.inProd("cluster", "health").says(t, exitDone, "in sync")

	// The state knows nothing of this control plane, like that of a laptop.
	s.kill("node-03")
	s.deleteNodeFile("node-03")
	if err := os.RemoveAll(filepath.Join(folderOf(s.Fleet), "state")); err != nil {
		t.Fatal(err)
	}
	dead := s.unmanagedOf("plan")
	if len(dead) != 1 || dead[0].Role != "controlplane" {
		t.Fatalf("members without a file: %+v", dead)
	}
	s.runRemoval(dead[0].Command).says(t, exitDone, "remove it from etcd")
	if diff := cmp.Diff([][]string{{"node-01", "node-02"}, {"node-01", "node-02", "node-04"}}, [][]string{s.etcdMembers(), s.nodeObjects()}); diff != "" {
		t.Errorf("members of etcd and Kubernetes (-want +got):\n%s", diff)
	}
	if r := s.inProd("status"); strings.Contains(r.out, "node-03") || strings.Contains(r.out, "node-05") {
		t.Errorf("status still has a removed node:\n%s", r.out)
	}
	// Talos' discovery still lists the dead member, and a selection must get the verdict of the whole cluster all the same.
	for _, selection := range [][]string{nil, {"--node", "node-01"}, {"--node", "node-04"}} {
		s.inProd(append([]string{"cluster", "health", "--timeout", "20s"}, selection...)...).says(t, exitDone)
	}
}

func TestADaemonNamesTheRemovalOfADeadNodeAndForgetsItWithItsFile(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}})
	for _, node := range []string{"node-01", "node-04"} {
		s.inProd("cluster", "health", "--node", node).says(t, exitDone, "healthy and in sync")
	}
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {probeInterval: 500ms}\ntalos:\n")
	d := startDaemon(t, s.Fleet)
	unmanaged := func() []api.UnmanagedMember {
		all, err := d.Comparisons(t.Context())
		if err != nil || len(all) == 0 {
			return []api.UnmanagedMember{{}}
		}
		return all[0].Unmanaged
	}
	d.until("the first comparison", func() bool { return unmanaged() == nil })
	s.inProd("hold", "node-04", "--reason", "a repair").says(t, exitDone) // the state knows only the serials of this board
	d.afterEdit(func() { s.deleteNodeFile("node-04") })
	d.until("node-04 is drift", func() bool { return len(unmanaged()) == 1 })
	s.runRemoval(unmanaged()[0].Command).says(t, exitRefused, "a repair")
	s.inProd("release", "node-04").says(t, exitDone)
	if s.runRemoval(unmanaged()[0].Command).says(t, exitDone, "node-04 has left prod"); t.Failed() {
		return
	}
	d.until("the drift is gone", func() bool { return unmanaged() == nil })

	s.kill("node-02")
	printed := regexp.MustCompile(`(?m)^ +(provision remove .*)$`)
	d.until("status names a removal", func() bool { return printed.MatchString(s.inProd("status").out) })
	command := printed.FindStringSubmatch(s.inProd("status").out)[1]
	s.inProd("describe", "node-02").says(t, exitDone, command)
	s.inProd("plan").says(t, exitRefused, command)
	s.inProd("cluster", "health").says(t, exitFailed, command)
	s.runRemoval(command).says(t, exitDone, "node-02 has left prod")

	d.stop()
	row := regexp.MustCompile(`node-02 +(\S+)`).FindStringSubmatch(s.inProd("status", "--no-headers").out)
	if !slices.Contains(row, "Removed") {
		t.Errorf("the status of node-02 is %q", row)
	}
	s.deleteNodeFile("node-02")
	forgotten := func() bool {
		return !regexp.MustCompile(`node-0[24]`).MatchString(s.inProd("status").out + s.inProd("hold").out)
	}
	if !forgotten() {
		t.Errorf("without a daemon, a removed node is still shown:\n%s", s.inProd("status").out)
	}
	startDaemon(t, s.Fleet).until("both are forgotten", forgotten)
}

func TestANodeThatHasLostItsConfigIsRemovedAsStatusSays(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne})
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {probeInterval: 500ms}\ntalos:\n")
	d, m := startDaemon(t, s.Fleet), s.machine("node-02")
	d.until("the first probe", func() bool { return strings.Contains(s.inProd("describe", "node-02").out, "Healthy") })
	loseConfig := func(disk *talosnode.DiskState) { disk.MachineConfig = nil }
	if err := errors.Join(m.PowerOff(t.Context()), m.Disk.Update(loseConfig), m.PowerOn(t.Context(), redfishtest.Boot{})); err != nil {
		t.Fatal(err)
	}
	printed := regexp.MustCompile(`(?s)in maintenance mode.* (provision remove [^\n]*)`)
	d.until("status names a removal", func() bool { return printed.MatchString(s.inProd("status").out) })
	s.runRemoval(printed.FindStringSubmatch(s.inProd("status").out)[1]).says(t, exitDone, "node-02 has left prod")
}

// The removal was killed after it had deleted the Node, so the cluster no longer lists the member.
func TestI8AnInterruptedRemovalIsFinishedWithoutTheFile(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne})
	s.inProd("hold", "node-02", "--reason", "creates the state").says(t, exitDone)
	tree, _, err := inventory.Load(filepath.Join(folderOf(s.Fleet), "nodes"))
	if err != nil {
		t.Fatal(err)
	}
	state, err := store.Connect(t.Context(), (&settings.File{State: filepath.Join(folderOf(s.Fleet), "state")}).StateLocation(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(machines.Remove(state, tree.Nodes[1], "me", time.Now()), state.Close(), s.machine("node-02").PowerOff(t.Context()),
		s.Kubernetes("prod").Client.CoreV1().Nodes().Delete(t.Context(), "node-02", metav1.DeleteOptions{}))
	if err != nil {
		t.Fatal(err)
	}
	s.deleteNodeFile("node-02")
	s.inProd("hold").says(t, exitDone, "node-02") // I11
	s.runRemoval("provision remove node-02 --cluster prod").says(t, exitDone, "node-02 has left prod")
	if r := s.inProd("hold"); strings.Contains(r.out, "node-02") {
		t.Errorf("it is still held:\n%s", r.out)
	}
}
