package cli_test

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// remove runs `provision remove` for a node of prod, in this process.
func (s upgradeSite) remove(node string, args ...string) result {
	s.t.Helper()
	return provision(s.t, append([]string{"remove", node, "--config", s.ConfigFile(), "--cluster", "prod"}, args...)...)
}

// nodeObjects returns the names of the nodes in Kubernetes.
func (s upgradeSite) nodeObjects() []string {
	s.t.Helper()
	list, err := s.Kubernetes("prod").Client.CoreV1().Nodes().List(s.t.Context(), metav1.ListOptions{})
	if err != nil {
		s.t.Fatal(err)
	}
	names := make([]string, 0, len(list.Items))
	for _, n := range list.Items {
		names = append(names, n.Name)
	}
	return names
}

// etcdMembers returns the host names of the members of etcd.
func (s upgradeSite) etcdMembers() []string {
	for _, c := range s.Clusters() {
		if c.Name == "prod" {
			return c.Members
		}
	}
	return nil
}

func (s upgradeSite) machine(name string) *fleet.Machine {
	s.t.Helper()
	for _, m := range s.Machines() {
		if m.Name == name {
			return m
		}
	}
	s.t.Fatalf("there is no machine %s", name)
	return nil
}

// A worker and then a control plane leave the cluster. Each is drained, leaves etcd, is wiped and
// switched off, and is deleted from Kubernetes. Nobody installs them again until the inventory has
// said once that they are not to be installed.
func TestI13NodesLeaveTheirClusterByOneCommand(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}})
	if err := s.Kubernetes("prod").AddPod(t.Context(), kubeapi.Pod{Name: "web", Node: "node-04", Owner: "ReplicaSet"}); err != nil {
		t.Fatal(err)
	}
	s.remove("node-04", "--dry-run").says(t, exitDone, "cordon and drain node-04", "let Talos wipe /dev/vda")
	s.remove("node-04").says(t, exitRefused, "no terminal", "--yes")
	if diff := cmp.Diff(s.each(1), s.boots()); diff != "" {
		t.Errorf("boots after a dry run (-want +got):\n%s", diff)
	}

	s.remove("node-04", "--yes").says(t, exitDone, "node-04 has left prod", "prod/node-04.yaml:", "install: true")
	s.remove("node-03", "--yes").says(t, exitDone, "remove it from etcd", "node-03 has left prod")
	if diff := cmp.Diff([]string{"node-01", "node-02"}, s.nodeObjects()); diff != "" {
		t.Errorf("Node objects (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"node-01", "node-02"}, s.etcdMembers()); diff != "" {
		t.Errorf("members of etcd (-want +got):\n%s", diff)
	}
	for _, name := range []string{"node-03", "node-04"} {
		if s.machine(name).Powered() {
			t.Errorf("%s is still on", name)
		}
	}
	// Two members are left. One of them leaves only if the user accepts the loss.
	s.remove("node-02", "--yes").says(t, exitRefused, "etcd-two-members", "--accept-data-loss")

	plan := func() result {
		return provision(t, "plan", "--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-04")
	}
	plan().says(t, exitRefused, "removal from prod", "install: false")
	edit(t, s.Fleet, "nodes/prod/node-04.yaml", "install: true", "install: false")
	provision(t, "--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-04", "--yes")
	edit(t, s.Fleet, "nodes/prod/node-04.yaml", "install: false", "install: true")
	plan().says(t, exitDone, "install")

	s.remove("node-02", "--yes", "--accept-data-loss").says(t, exitDone, "node-02 has left prod")
	s.remove("node-01", "--yes", "--accept-data-loss").says(t, exitRefused, "single-node")
	if !slices.Equal(s.etcdMembers(), []string{"node-01"}) {
		t.Errorf("members of etcd: %v", s.etcdMembers())
	}
}

// I8: the command can be killed at any point. The same command then continues.
func TestI8AKilledRemovalGoesOn(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, POST: 300 * time.Millisecond, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	for _, at := range []string{"draining node-03", "remove it from etcd, through node-02", "let Talos wipe /dev/vda", "delete the Node object node-03"} {
		p := startCommand(t, "remove", "node-03", "--config", s.ConfigFile(), "--cluster", "prod", "--yes", "-o", "json")
		p.await(at, func(e store.Event) bool { return strings.HasPrefix(e.Message, at) })
		if err := p.cmd.Process.Signal(syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		p.end()
	}
	s.remove("node-03", "--yes").says(t, exitDone, "node-03 has left prod")
	if diff := cmp.Diff([]string{"node-01", "node-02"}, s.etcdMembers()); diff != "" {
		t.Errorf("members of etcd (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"node-01", "node-02"}, s.nodeObjects()); diff != "" || s.machine("node-03").Powered() {
		t.Errorf("node-03 is on: %t, Node objects (-want +got):\n%s", s.machine("node-03").Powered(), diff)
	}
}

// I12: a node counts as dead only if a person says so and the node does not answer. A node that a
// person holds stays. I2: the disk of a dead node is not wiped, and stays protected.
func TestADeadNodeLeavesWithoutBeingAsked(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	s.remove("node-02", "--dead", "--yes").says(t, exitRefused, "alive", "Talos API", s.machine("node-02").IP.String())
	hold := func(args ...string) {
		provision(t, append(args, "--config", s.ConfigFile(), "--cluster", "prod")...).says(t, exitDone)
	}
	hold("hold", "node-02", "--reason", "a disk is changed")
	s.remove("node-02", "--yes").says(t, exitRefused, "held", "a disk is changed")
	hold("release", "node-02")

	if err := s.machine("node-02").PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.remove("node-02", "--yes").says(t, exitRefused, "unreachable", "--dead")
	for deadline := time.Now().Add(patience); s.remove("node-02", "--dead", "--dry-run").status != exitDone; {
		if time.Now().After(deadline) {
			t.Fatal("Kubernetes still reports node-02 as Ready")
		}
	}
	s.remove("node-02", "--dead", "--yes").says(t, exitDone, "through its BMC", "node-02 has left prod")
	if diff := cmp.Diff([]string{"node-01", "node-03"}, s.etcdMembers()); diff != "" {
		t.Errorf("members of etcd (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"node-01", "node-03"}, s.nodeObjects()); diff != "" {
		t.Errorf("Node objects (-want +got):\n%s", diff)
	}
	// The disk of a dead node was not wiped. install: true alone must not start what is on it.
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: true", "install: false")
	provision(t, "--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-02", "--yes")
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: false", "install: true")
	provision(t, "plan", "--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-02").says(t, exitRefused, "--reinstall")

	// Two members are left. If one of them is dead, the quorum is lost, and etcd can do nothing any
	// more.
	if err := s.machine("node-03").PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.remove("node-03", "--dead", "--accept-data-loss", "--yes").says(t, exitRefused, "etcd")
}

// A daemon does the same. It uses its own inventory afterwards, so the next install: true installs
// the node anew.
func TestADaemonTakesNodesOut(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}})
	startDaemon(t, s.Fleet)
	s.remove("node-01", "--yes").says(t, exitRefused, "single-node")
	s.remove("node-03", "--dry-run").says(t, exitDone, "cordon and drain node-03")
	s.remove("node-03", "--yes").says(t, exitDone, "delete the Node object node-03", "node-03 has left prod", "prod/node-03.yaml:")
	if diff := cmp.Diff([]string{"node-01", "node-02"}, s.nodeObjects()); diff != "" || s.machine("node-03").Powered() {
		t.Errorf("node-03 is on: %t, Node objects (-want +got):\n%s", s.machine("node-03").Powered(), diff)
	}
	s.remove("nobody", "--yes").says(t, exitUsage, "nobody")
}

// I6: a removal that is stopped from another terminal while it drains leaves the machine running.
func TestI6ARemovalOfACommandIsStoppedFromAnotherTerminal(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	if err := s.Kubernetes("prod").AddPod(t.Context(), kubeapi.Pod{Name: "slow", Node: "node-02", Owner: "ReplicaSet", Stubborn: true, Grace: patience}); err != nil {
		t.Fatal(err)
	}
	p := startCommand(t, "remove", "node-02", "--config", s.ConfigFile(), "--cluster", "prod", "--yes", "-o", "json")
	p.await("the drain", func(e store.Event) bool { return strings.HasPrefix(e.Message, "draining node-02") })
	provision(t, "stop", "--config", s.ConfigFile(), "--cluster", "prod").says(t, exitDone)
	if status := p.end(); status != exitInterrupted {
		t.Errorf("the removal ends with status %d, want %d", status, exitInterrupted)
	}
	if m := s.machine("node-02"); !m.Powered() || !m.Disk.State().Configured() {
		t.Errorf("node-02 is on: %t, and has its config: %t", m.Powered(), m.Disk.State().Configured())
	}
}
