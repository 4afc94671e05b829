package install

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// I6: If two controllers share a state, one of them bootstraps a cluster. The other waits, because
// the first may have bootstrapped it without showing this yet.
func TestI6AClusterIsBootstrappedByOneControllerAlone(t *testing.T) {
	t.Parallel()
	s := &site{
		running: map[string]talos.Running{"10.0.0.1": etcdOf(board1, true), "10.0.0.2": etcdOf(board2, true)},
		members: map[string]bool{},
	}
	_, first, _ := inLife(t, s, lifecycle.Installed, stepNone)
	other, second, _ := inLife(t, s, lifecycle.Installed, stepNone)
	other.env.opts.Store = first.env.opts.Store

	if err := first.join.etcd.bootstrap(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 3 { // at each poll, while the etcd of the first does not run yet
		if err := second.join.etcd.bootstrap(t.Context()); err != nil || !strings.Contains(second.join.etcd.obstacle, "another controller") || second.join.etcd.isDone {
			t.Errorf("the second controller: %v, waits for %q", err, second.join.etcd.obstacle)
		}
	}
	if diff := cmp.Diff([]string{"10.0.0.1"}, s.bootstraps); diff != "" {
		t.Errorf("bootstraps (-want +got):\n%s", diff)
	}
	s.running["10.0.0.1"], s.members["10.0.0.1"] = etcdOf(board1, false), true
	first.join.etcd.releaseClaim(t.Context())
	if err := second.join.etcd.bootstrap(t.Context()); err != nil || !second.join.etcd.isDone || second.join.etcd.claim != nil {
		t.Errorf("when there is a member: %v, knows of it: %t, keeps the right: %t", err, second.join.etcd.isDone, second.join.etcd.claim != nil)
	}
	if len(s.bootstraps) != 1 {
		t.Errorf("bootstraps %v, want one", s.bootstraps)
	}
}

// I6: The node takes the right to bootstrap before the control planes are asked. It gives it back
// at the end of its run, also after a failure.
func TestTheRightToBootstrapIsGivenBackWithTheNode(t *testing.T) {
	t.Parallel()
	ready := etcdOf(board1, false)
	ready.Stage, ready.Ready, ready.Kubernetes = "running", true, talos.Node{Name: "node-1", Registered: true, Ready: true}
	for name, tt := range map[string]struct {
		shows talos.Running
		state lifecycle.State
	}{
		"ready":            {ready, lifecycle.Ready},
		"never ready, and": {etcdOf(board1, true), lifecycle.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{running: map[string]talos.Running{"10.0.0.1": etcdOf(board1, true), "10.0.0.2": etcdOf(board2, true)}}
			c, n, other := inLife(t, s, lifecycle.Installed, stepNone)
			other.record.State = string(lifecycle.Failed)
			if err := n.join.etcd.bootstrap(t.Context()); err != nil {
				t.Fatal(err)
			}
			if holders, err := c.env.opts.Store.Holders(); err != nil || len(holders) != 1 || len(s.bootstraps) != 1 {
				t.Fatalf("holders %v, %v, bootstraps %v; want one of each", holders, err, s.bootstraps)
			}
			s.running["10.0.0.1"] = tt.shows
			c.env.opts.Budgets.ReadyTimeout = 1
			if err := n.drive(t.Context()); err != nil || n.State() != tt.state {
				t.Fatalf("%s, %v; want %s", n.State(), err, tt.state)
			}
			if holders, err := c.env.opts.Store.Holders(); err != nil || len(holders) != 0 {
				t.Errorf("afterwards %v have it, %v", holders, err)
			}
		})
	}
}

func TestI6AClusterIsNotBootstrappedWhileItsRestoreIsUnfinished(t *testing.T) {
	t.Parallel()
	s := &site{running: map[string]talos.Running{"10.0.0.1": etcdOf(board1, true), "10.0.0.2": etcdOf(board2, true)}}
	c, n, other := inLife(t, s, lifecycle.Installed, stepNone)
	other.record.State, other.record.SeenInMaintenance = string(lifecycle.Installed), true
	if err := (clusters.Restore{Run: "r"}).Save(c.env.registry(), n.Cluster); err != nil {
		t.Fatal(err)
	}
	if err := n.join.etcd.bootstrap(t.Context()); err != nil || len(s.bootstraps) != 0 {
		t.Fatalf("bootstraps %v (%v), although the empty control planes wait for a snapshot", s.bootstraps, err)
	}
	// The approval of the run is older than the restore (I22).
	if err := errors.Join(clusters.EndRestore(c.env.registry(), n.Cluster), n.join.etcd.bootstrap(t.Context())); causeOf(err) != api.CauseBootstrap || len(s.bootstraps) != 0 {
		t.Errorf("bootstraps %v (%v) after the restore was abandoned", s.bootstraps, err)
	}
}
