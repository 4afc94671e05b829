package cli_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// throughDaemon runs an upgrade without Kubernetes. If there is a daemon, the daemon carries it
// out.
func (s upgradeSite) throughDaemon(args ...string) result {
	s.t.Helper()
	return s.command(slices.Concat(withoutKubernetes, []string{"--to", after}, args)...)
}

// A daemon upgrades the nodes one by one, as the command alone does. It reports its progress.
func TestAnUpgradeThroughTheDaemonIsLikeOneAlone(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "upgrades many machines")
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}})
	planned := s.throughDaemon("--dry-run")
	planned.says(t, exitDone, "4 to upgrade")
	d := startDaemon(t, s.Fleet)
	if got := s.throughDaemon("--dry-run"); got.status != exitDone || got.out != planned.out {
		t.Errorf("the daemon's plan differs (-alone +served):\n%s", cmp.Diff(planned.out, got.out))
	}
	r := s.throughDaemon("--yes", "-o", "json")
	events := eventsOf(t, r.out)
	r.says(t, exitDone)
	s.allRun(after)
	if diff := cmp.Diff(s.each(2), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	if got := order(events); len(got) != 4 || got[0] != "node-04" {
		t.Errorf("order %v, want the worker node-04 first", got)
	}
	upgrades, err := d.Upgrades(t.Context())
	if err != nil || len(upgrades) != 1 {
		t.Fatalf("upgrades %+v, error %v", upgrades, err)
	}
	u := upgrades[0]
	if u.ID != events[0].Run || u.Active || u.Outcome != api.UpgradeDone || u.Finished.IsZero() || u.Target != after || len(u.Nodes) != 4 || u.By == "" {
		t.Errorf("afterwards the daemon says %+v", u)
	}
	for _, n := range u.Nodes {
		if n.State != "Upgraded" || n.From != before {
			t.Errorf("node %+v", n)
		}
	}
	untouched(t, s.Machines()...)
	noSessions(t, s.Fleet)
	s.throughDaemon("--yes").says(t, exitDone, "0 upgraded")
}

// Ctrl-C ends only the watching. `provision stop` ends the upgrade at a point from which it can be
// continued. A second upgrade is refused meanwhile. Afterwards, an upgrade without --continue is
// refused too, because there is an unfinished one.
func TestAnUpgradeOutlivesWhoBeganItAndIsStoppedAndCarriedOn(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}})
	resume := s.PausePOST()
	d := startDaemon(t, s.Fleet)
	args := slices.Concat([]string{"upgrade", "--config", s.ConfigFile(), "--cluster", "prod", "--to", after, "--yes", "-o", "json", "--single-node"}, withoutKubernetes)
	first, said := startTalking(t, args...)
	begun := first.await("the first install", reaches("Drained", ""))
	provision(t, args...).says(t, exitRefused, begun.Run)
	if err := first.cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if status := first.end(); status != exitInterrupted || !strings.Contains(said.String(), begun.Run+" continues") {
		t.Errorf("Ctrl-C ends the watching with status %d and says %q", status, said)
	}
	if u, err := d.Upgrades(t.Context()); err != nil || len(u) != 1 || !u[0].Active || u[0].ID != begun.Run {
		t.Fatalf("after Ctrl-C the upgrades are %+v, error %v", u, err)
	}
	provision(t, "stop", "--config", s.ConfigFile(), "--cluster", "prod").says(t, exitDone)
	if u, err := d.Upgrades(t.Context()); err != nil || len(u) != 1 || u[0].Active || u[0].Stopped == "" || !u[0].Finished.IsZero() {
		t.Fatalf("after stop the upgrades are %+v, error %v", u, err)
	}
	resume()
	provision(t, args...).says(t, exitRefused, "provision resume --cluster prod")
	provision(t, append(args, "--continue")...).says(t, exitDone)
	s.allRun(after)
	provision(t, "stop", "--config", s.ConfigFile(), "--cluster", "prod").says(t, exitUsage)
}

func TestAnUnfinishedUpgradeIsAbandonedThroughTheDaemon(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	s.PausePOST()
	startDaemon(t, s.Fleet)
	args := slices.Concat([]string{"upgrade", "--config", s.ConfigFile(), "--cluster", "prod", "--to", after, "--yes", "-o", "json", "--single-node"}, withoutKubernetes)
	first, _ := startTalking(t, args...)
	first.await("the first install", reaches("Drained", ""))
	s.command("--abandon").says(t, exitRefused)
	provision(t, "stop", "--config", s.ConfigFile(), "--cluster", "prod").says(t, exitDone)
	if status := first.end(); status != exitInterrupted {
		t.Errorf("the client of an upgrade that was stopped ended with status %d", status)
	}
	r := s.command("--abandon", "-o", "json")
	r.says(t, exitDone)
	var left rollout.Result
	if err := unmarshalStrict([]byte(r.out), &left); err != nil || len(left.Nodes) != 1 || left.Nodes[0].Host == "" || left.Target.String() != after {
		t.Errorf("the abandoned upgrade is %+v, error %v; want the whole record of one node", left, err)
	}
	s.command("--abandon").says(t, exitUsage)
}

// I8: a command carries out an upgrade. Another terminal stops it, and it is continued afterwards.
func TestI8AnUpgradeOfACommandIsStoppedFromAnotherTerminal(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	resume := s.PausePOST()
	args := slices.Concat([]string{"upgrade", "--config", s.ConfigFile(), "--cluster", "prod", "--to", after, "--yes", "-o", "json", "--single-node"}, withoutKubernetes)
	first, _ := startTalking(t, args...)
	first.await("the first install", reaches("Drained", ""))
	provision(t, "stop", "--config", s.ConfigFile(), "--cluster", "prod").says(t, exitDone)
	if status := first.end(); status != exitInterrupted {
		t.Errorf("the upgrade that was stopped ends with status %d, want %d", status, exitInterrupted)
	}
	resume()
	s.throughDaemon("--single-node", "--yes").says(t, exitRefused, "is unfinished")
	s.throughDaemon("--single-node", "--yes", "--continue").says(t, exitDone, "2 upgraded, 0 failed")
	if got := suspensionCauses(t, provision(t, "resume", "--config", s.ConfigFile(), "--cluster", "prod", "-o", "json")); got != "prod stop" {
		t.Errorf("after the stop of a command's upgrade, the suspensions were %q", got)
	}
}
