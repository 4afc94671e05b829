package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// blocking is a way into a blocker. cause returns when an operator has done what its hint asks for.
type blocking[S any] struct {
	code, name string
	cause      func(S)
}

// ofRunningCluster follow each other on one site. Each begins with a cluster that is Ready, or without a cause with what the last has left.
var ofRunningCluster = []blocking[*gitSite]{
	{api.BlockerSuspended, "suspend", func(s *gitSite) { s.provision("suspend").says(s.t, exitDone) }},
	{api.BlockerRejected, "two bad commits", func(s *gitSite) {
		s.pushTalos(before, "latest")
		s.pushTalos("latest", "newest")
	}},
	{api.BlockerUnhealthy, "a worker is off", func(s *gitSite) {
		if err := s.machine("node-02").PowerOff(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
		s.d.untilCondition("about the power", func(c api.Condition) bool { return strings.Contains(c.Next, "power on") })
	}},
	{api.BlockerOnHold, "a held worker is off", func(s *gitSite) {
		s.provision("hold", "node-02", "--reason", "new memory").says(s.t, exitDone)
		if err := s.machine("node-02").PowerOff(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
	}},
	{api.BlockerUnhealthy, "it is released, and still off", nil},
	{api.BlockerUnhealthy, "etcd is full", func(s *gitSite) { s.SetEtcdSize("prod", 3<<30, 100<<20) }},
	{api.BlockerOutOfSync, "a new version", func(s *gitSite) { s.pushTalos(before, "v1.13.5") }},
	{api.BlockerRolloutBlocked, "a revert of it", func(s *gitSite) { s.pushTalos("v1.13.5", before) }},
	{api.BlockerRolloutStopped, "stop", func(s *gitSite) {
		defer s.closeGate()()
		s.pushTalos(before, "v1.13.5")
		s.stopAt("starting: ", "upgrade")
	}},
	{api.BlockerRolloutFailed, "a node is slow to come back", func(s *gitSite) {
		m := s.machine("node-02")
		boot := m.PausePOST()
		s.provision("reboot", "--node", m.Name, "--powercycle", "--reboot-timeout", "1s", "--yes").says(s.t, exitFailed)
		boot()
		s.d.until("the node to be back", func() bool { return s.running()[m.Name] != "" })
	}},
	{api.BlockerCordoned, "an abandoned reboot", func(s *gitSite) {
		defer s.blockDrain()()
		s.stopAt("draining node-02", "reboot")
		s.provision("reboot", "--abandon").says(s.t, exitDone)
		if _, err := s.d.Resume(s.t.Context(), "prod"); err != nil {
			s.t.Fatal(err)
		}
	}},
	{api.BlockerOutOfSync, "a hold, and then the released node", func(s *gitSite) {
		s.pushTalos("v1.13.5", patched)
		s.provision("upgrade", "--exclude", "node-02", "--yes").says(s.t, exitDone)
		s.provision("hold", "node-02", "--reason", "new fans").says(s.t, exitDone)

		isLeftOut := func(c api.Condition) bool { return len(c.Blockers) > 0 && c.Blockers[0].Reason == "held" }
		s.d.untilCondition("about the held node", isLeftOut)
		pasteNext(s.t, s.Fleet, s.provision("status"))
		s.d.untilCondition("about the released node", func(c api.Condition) bool { return !isLeftOut(c) })
	}},
	{api.BlockerBackup, "the storage was gone", func(s *gitSite) {
		folder := s.backups
		s.d.stop()
		if err := os.RemoveAll(folder); err != nil {
			s.t.Fatal(err)
		}
		writeFile(s.t, folder, "")
		s.d = startDaemon(s.t, s.Fleet)
		s.d.untilCondition("about the backup", func(c api.Condition) bool { return c.Has(api.BlockerBackup) })
		if err := os.Remove(folder); err != nil {
			s.t.Fatal(err)
		}
	}},
	{api.BlockerUnmanaged, "a file is deleted", func(s *gitSite) {
		s.deleteNodeFile("node-03")
		s.push()
	}},
	{api.BlockerRemoval, "stop", func(s *gitSite) {
		defer s.blockDrain()()
		s.stopAt("draining node-02", "remove", "node-02")
	}},
}

// ofRestore follow each other, without a daemon.
var ofRestore = []blocking[restoreSite]{
	{api.BlockerRestore, "a kill", func(s restoreSite) {
		s.powerOff("node-03")
		p, boot := s.pauseAfterWipe()
		_ = p.cmd.Process.Kill() // end reports a process that goes on
		p.end()
		boot()
		s.awaitEmpty("node-01", "node-02")
	}},
	{api.BlockerStaleEtcd, "a control plane was off", func(restoreSite) {}},
}

// emptySite has machines without Talos, and a daemon.
type emptySite struct {
	*fleet.Fleet
	d *daemonProcess
}

var ofInstallation = []blocking[emptySite]{
	{api.BlockerInstallStopped, "stop", func(s emptySite) {
		defer s.PausePOST()()
		s.d.begin()
		s.d.until("the power-on", func() bool { return s.Machines()[0].Powered() })
		provision(s.d.t, "stop", "--config", s.ConfigFile(), "--cluster", "demo").says(s.d.t, exitDone)
	}},
}

var ofSettings = []blocking[generatedSite]{
	{api.BlockerSettings, "a commit to provision.yaml", func(s generatedSite) {
		s.laptop.put("provision.yaml", s.shared+"backup: {keep: 3}\n")
		s.push()
	}},
}

// ofRotation runs in TestI24ADaemonFollowsARotationAndShowsHowToFinishIt.
var ofRotation = []blocking[upgradeSite]{
	{api.BlockerRotation, "only the first pass is applied", func(s upgradeSite) { s.apply().says(s.t, exitDone) }},
}

// stopAt stops a command when it has printed an event.
func (s *gitSite) stopAt(message string, args ...string) {
	s.t.Helper()
	p := startCommand(s.t, append(args, "--config", s.ConfigFile(), "--cluster", "prod", "--yes", "-o", "json")...)
	p.await(message, func(e store.Event) bool { return strings.HasPrefix(e.Message, message) })
	s.provision("stop").says(s.t, exitDone)
	p.end()
}

// blockDrain starts a pod on the worker that does not end by itself.
func (s *gitSite) blockDrain() (unblock func()) {
	s.t.Helper()
	api := s.Kubernetes("prod")
	if err := api.AddPod(s.t.Context(), kubeapi.Pod{Name: "slow", Node: "node-02", Owner: "ReplicaSet", Stubborn: true, Grace: patience}); err != nil {
		s.t.Fatal(err)
	}
	return func() {
		if err := api.Client.CoreV1().Pods("default").Delete(s.t.Context(), "slow", metav1.DeleteOptions{GracePeriodSeconds: new(int64)}); err != nil {
			s.t.Fatal(err)
		}
	}
}

// clears checks that a blocker comes first, and that the command which status prints for it ends it.
func clears(t *testing.T, f *fleet.Fleet, code string, await func(string, func(api.Condition) bool)) {
	t.Helper()
	await(code, func(c api.Condition) bool { return len(c.Blockers) > 0 && c.Blockers[0].Code == code })
	pasteNext(t, f, provision(t, "status", "--config", f.ConfigFile()))
	await("without "+code, func(c api.Condition) bool { return !c.Has(code) })
}

func (d *daemonProcess) awaiter() func(string, func(api.Condition) bool) {
	return func(what string, holds func(api.Condition) bool) { d.untilCondition(what, holds) }
}

func TestI24TheNextCommandClearsEveryBlocker(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "takes clusters through every kind of trouble")
	t.Run("a running cluster", func(t *testing.T) {
		t.Parallel()
		folder := filepath.Join(t.TempDir(), "backups")
		backup := "backup: {folder: " + folder + ", recipients: [" + clitest.NewBackupKey(t).Recipient().String() + "]}\n"
		s := newGitSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}}, "", backup)
		s.backups = folder
		for _, row := range ofRunningCluster {
			t.Log(row.code, row.name)
			if row.cause != nil {
				s.untilReady()
				row.cause(s)
			}
			clears(t, s.Fleet, row.code, s.d.awaiter())
		}
	})
	t.Run("generated settings", func(t *testing.T) {
		t.Parallel()
		s := newGeneratedSite(t)
		for _, row := range ofSettings {
			row.cause(s)
			pasteNext(t, s.Fleet, provision(t, "status", "--config", s.ConfigFile()))
			s.d.stop() // the command only restarts a systemd service
			s.d = startDaemon(t, s.Fleet)
			s.d.untilCondition("without "+row.code, func(c api.Condition) bool { return !c.Has(row.code) })
		}
	})
	t.Run("an installation", func(t *testing.T) {
		t.Parallel()
		f := startFleet(t, fleet.Config{Nodes: 1})
		s := emptySite{f, startDaemon(t, f)}
		for _, row := range ofInstallation {
			row.cause(s)
			clears(t, f, row.code, s.d.awaiter())
		}
		if state := s.d.node("node-01"); state != "Maintenance" {
			t.Errorf("the node is %s", state)
		}
	})
}

// It is a test of its own, because the key of the snapshot is in the environment.
func TestI24TheNextCommandClearsEveryBlockerOfARestore(t *testing.T) {
	needs.E2E(t, "restores a cluster, and reinstalls a control plane")
	s := newRestoreSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	t.Setenv("SOPS_AGE_KEY_FILE", s.key)
	for _, row := range ofRestore {
		row.cause(s)
		clears(t, s.Fleet, row.code, func(what string, holds func(api.Condition) bool) {
			if c := shownCondition(t, s.Fleet); !holds(c) {
				t.Fatalf("the condition is not %s: %+v", what, c)
			}
		})
	}
}

func TestI24EveryBlockerHasARow(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile(filepath.Join("..", "..", "provisioner", "api", "condition.go"))
	codes := regexp.MustCompile(`(?m)^\tBlocker\w+ += "(.*)"`).FindAllStringSubmatch(string(source), -1)
	if err != nil || len(codes) == 0 {
		t.Fatal("no codes were found", err)
	}
	covered := slices.Concat(codesOf(ofRunningCluster), codesOf(ofRestore), codesOf(ofInstallation), codesOf(ofSettings), codesOf(ofRotation))
	covered = append(covered, deadEndpoint.code)
	for _, code := range codes {
		if !slices.Contains(covered, code[1]) {
			t.Errorf("no row runs the command of %s", code[1])
		}
	}
}

func codesOf[S any](rows []blocking[S]) []string {
	codes := make([]string, 0, len(rows))
	for _, row := range rows {
		codes = append(codes, row.code)
	}
	return codes
}
