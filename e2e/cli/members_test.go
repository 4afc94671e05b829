package cli_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func (s upgradeSite) wantPlanned(cluster, node string, action api.Action, flags ...string) api.PlanNode {
	s.t.Helper()
	p := planned(s.t, s.Fleet, cluster, flags...)[node]
	if p.Action != action {
		s.t.Fatalf("with %q, %s is planned %q: %s; want %s", flags, node, p.Action, p.Reason, action)
	}
	return p
}

func (s upgradeSite) replaceServerOf(name string) {
	s.t.Helper()
	m := s.machine(name)
	old := m.Hardware.Serial
	if err := m.ReplaceServer(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	edit(s.t, s.Fleet, "nodes/prod/"+name+".yaml", old, m.Hardware.Serial)
}

func TestI14AMemberThatIsOffIsPoweredOnAndNotInstalledWithAnEmptyState(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(3, 1).Clusters, TimeScale: 0.01})
	s.allowInstalls()
	for _, name := range []string{"node-03", "node-04"} {
		if err := s.machine(name).PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.wantPlanned("prod", name, api.ActionHold)
		held := s.wantPlanned("prod", name, api.ActionHold, "--node", name)
		if strings.Contains(held.Hint, "--reinstall") || strings.Contains(held.Hint, "--dead") {
			t.Errorf("the hint of %s destroys it: %s", name, held.Hint)
		}

		boots := s.boots()[name]
		s.onNode("install", name, "--yes").says(t, exitRefused)
		if s.boots()[name] != boots {
			t.Errorf("the installation has booted %s", name)
		}

		s.runQuoted(held.Hint, "power", "--yes").says(t, exitDone)
		s.eventually(name+" to be Ready", func() bool { return s.running()[name] != "" })
	}
	s.provision("cluster", "health", "--timeout", "1m").says(t, exitDone)
}

// Talos' discovery still lists the dead member.
func TestANewServerWithTheNameAndAddressOfARemovedOneIsInstalled(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne, TimeScale: 0.01})
	s.allowInstalls()
	s.kill("node-02")
	s.remove("node-02", "--dead", "--yes").says(t, exitDone)
	s.verdictIs(verdict.Healthy)
	s.replaceServerOf("node-02")
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "bmc:", "uuid: "+s.machine("node-02").Hardware.UUID+"\nbmc:")

	s.wantPlanned("prod", "node-02", api.ActionInstall, "--state", filepath.Join(t.TempDir(), "empty"))
	s.wantPlanned("prod", "node-02", api.ActionInstall)
	s.onNode("install", "node-02", "--yes").says(t, exitDone)
	s.verdictIs(verdict.Healthy)
}

func TestTheRemovalOfAServerAlsoEndsWhatItsFirstMainboardHasLeft(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne, PerChassis: 1, TimeScale: 0.01})
	s.allowInstalls()
	m := s.machine("node-02")
	discover := []string{"inventory", "discover", "--write", "--yes", "--bmc", m.BMC().URL()}
	s.provision(discover...).says(t, exitDone)
	s.provision("install", "--yes").says(t, exitDone)

	s.provision("hold", "node-02", "--reason", "repair").says(t, exitDone)
	if err := m.ReplaceBoard(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.provision(discover...).says(t, exitDone)
	s.provision("release", "node-02").says(t, exitDone)
	s.wantPlanned("prod", "node-02", api.ActionHold)
	s.provision("bmc", "power", "on", "--node", "node-02", "--yes").says(t, exitDone)
	s.provision("cluster", "health", "--timeout", "1m").says(t, exitDone)

	s.kill("node-02")
	s.remove("node-02", "--dead", "--yes").says(t, exitDone)
	old := m.Hardware
	s.replaceServerOf("node-02")
	gone := slices.Concat([]string{old.BoardSerial, old.UUID}, old.MACs)
	for i, value := range slices.Concat([]string{m.Hardware.BoardSerial, m.Hardware.UUID}, m.Hardware.MACs) {
		edit(t, s.Fleet, "nodes/prod/node-02.yaml", gone[i], value)
	}
	s.wantPlanned("prod", "node-02", api.ActionInstall)
}

// moveToStage moves the file of a worker, and gives it the config of the worker node-05.
func (s upgradeSite) moveToStage(name string) {
	s.t.Helper()
	dir := folderOf(s.Fleet)
	if err := os.Rename(filepath.Join(dir, "nodes/prod", name+".yaml"), filepath.Join(dir, "nodes/stage", name+".yaml")); err != nil {
		s.t.Fatal(err)
	}
	config, err := os.ReadFile(filepath.Join(dir, "configs/stage/node-05.yaml"))
	if err != nil {
		s.t.Fatal(err)
	}
	own := strings.NewReplacer("node-05", name, s.machine("node-05").IP.String()+"/", s.machine(name).IP.String()+"/")
	put(s.t, s.Fleet, "configs/stage/"+name+".yaml", own.Replace(string(config)))
}

func newProdAndStage(t *testing.T) upgradeSite {
	t.Helper()
	clusters := []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}, {Name: "stage", ControlPlanes: 1, Workers: 1}}
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: clusters, TimeScale: 0.01})
	s.allowInstalls()
	return s
}

func (s upgradeSite) inStage(args ...string) result {
	s.t.Helper()
	return provision(s.t, append(args, "--config", s.ConfigFile(), "--cluster", "stage")...)
}

// This is the procedure of docs/nodes.md.
func TestAWorkerWhoseFileHasMovedLeavesItsOldClusterAndJoinsTheNewOne(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"empty", "known"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			const removal = "provision remove node-03 --cluster prod"
			s := newProdAndStage(t)
			if state == "known" {
				s.provision("install", "--yes").says(t, exitDone)
			}
			s.moveToStage("node-03")
			if state == "known" { // it also gets another address
				ip := s.machine("node-03").IP
				edit(t, s.Fleet, "nodes/stage/node-03.yaml", "ip: "+ip.String(), "ip: "+s.machine("node-05").IP.Next().String())
				edit(t, s.Fleet, "configs/stage/node-03.yaml", ip.String()+"/", s.machine("node-05").IP.Next().String()+"/")
			}

			for _, command := range [][]string{{"plan"}, {"cluster", "health"}} {
				if found := s.unmanagedOf(command...); len(found) != 1 || found[0].Command != removal {
					t.Fatalf("%v of the old cluster shows %+v", command, found)
				}
			}
			s.provision("cluster", "health").says(t, exitFailed, "healthy, but out of sync")
			s.wantPlanned("stage", "node-03", api.ActionHold, "--node", "node-03")
			plan := s.inStage("plan")
			if plan.says(t, exitRefused, "`"+removal+"`"); strings.Contains(plan.out, "cluster rotate") {
				t.Errorf("the plan suspects a rotation:\n%s", plan.out)
			}
			s.inStage("install", "--yes").says(t, exitRefused, "`"+removal+"`")
			s.wantHarmed()

			s.runRemoval(removal).says(t, exitDone, "cordon and drain node-03")
			s.provision("cluster", "health").says(t, exitDone)
			s.inStage("cluster", "health").says(t, exitFailed, "node-03", "out of sync")
			s.wantPlanned("stage", "node-03", api.ActionInstall)
			s.inStage("install", "--node", "node-03", "--yes").says(t, exitDone)

			s.inStage("cluster", "health", "--timeout", "1m").says(t, exitDone, "0 of 3")
			s.provision("cluster", "health").says(t, exitDone, "0 of 2")
			s.wantHarmed("node-03")
		})
	}
}

func TestI11AMemberThatIsOffStaysInItsClusterWhenItsFileMoves(t *testing.T) {
	t.Parallel()
	s := newProdAndStage(t)
	s.provision("install", "--yes").says(t, exitDone)
	s.kill("node-03")
	s.moveToStage("node-03")

	held := s.wantPlanned("stage", "node-03", api.ActionHold)
	found := s.unmanagedOf("plan")
	if len(found) != 1 || !strings.Contains(withoutConfig(held.Hint), found[0].Command) {
		t.Fatalf("the old cluster shows %+v, and the new one %q", found, held.Hint)
	}
	s.runRemoval(found[0].Command).says(t, exitDone)
	if slices.Contains(s.nodeObjects(), "node-03") {
		t.Error("it is still in its old cluster")
	}

	s.wantPlanned("stage", "node-03", api.ActionHold) // its disk was not wiped
	s.inStage("install", "--node", "node-03", "--reinstall", "node-03", "--yes").says(t, exitDone)
	s.inStage("cluster", "health", "--timeout", "1m").says(t, exitDone, "0 of 3")
}

func TestADaemonShowsAMovedMemberAsABlockerUntilItsRemoval(t *testing.T) {
	t.Parallel()
	s := newProdAndStage(t)
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {autoInstall: true, probeInterval: 500ms}\ntalos:\n")
	d := startDaemon(t, s.Fleet)
	isReady := func(status result) bool { return strings.Contains(status.out, " is Ready") }
	d.until("prod to be Ready", func() bool { return isReady(s.provision("status")) })

	const removal = "provision remove node-03 --cluster prod"
	d.afterEdit(func() { s.moveToStage("node-03") })
	d.until("status to name the removal", func() bool { return strings.Contains(s.provision("status").out, removal) })
	if status := s.provision("status"); isReady(status) {
		t.Errorf("with a moved member:\n%s", status.out)
	}
	s.wantHarmed()

	s.runRemoval(removal).says(t, exitDone)
	d.until("prod to be Ready again", func() bool { return isReady(s.provision("status")) })
	s.inStage("install", "--node", "node-03", "--yes").says(t, exitDone)
	d.until("stage to be Ready", func() bool { return isReady(s.inStage("status")) })
	s.inStage("cluster", "health").says(t, exitDone, "0 of 3")
}

func TestI14ADaemonDoesNotInstallAMemberThatIsOffWhenItGetsInstallTrue(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne, TimeScale: 0.01})
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {autoInstall: true}\ntalos:\n")
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: true", "install: false")
	if err := s.machine("node-02").PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	d := startDaemon(t, s.Fleet)
	d.until("the first comparison", func() bool {
		all, err := d.Comparisons(t.Context())
		return err == nil && len(all) > 0
	})

	d.afterEdit(func() { edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: false", "install: true") })
	d.until("status to name the power-on", func() bool { return strings.Contains(s.provision("status").out, "provision bmc power on") })
	d.stays("node-02 is off", func() bool { return !s.machine("node-02").Powered() })
}

// The removal was killed after it had deleted the Node, so the old cluster no longer lists the member.
func TestI8AnInterruptedRemovalIsFinishedAfterTheFileHasMoved(t *testing.T) {
	t.Parallel()
	s := newProdAndStage(t)
	s.provision("install", "--yes").says(t, exitDone)
	tree, _, err := inventory.Load(filepath.Join(folderOf(s.Fleet), "nodes"))
	if err != nil {
		t.Fatal(err)
	}
	state, err := store.Connect(t.Context(), (&settings.File{State: filepath.Join(folderOf(s.Fleet), "state")}).StateLocation(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(machines.Remove(state, tree.Nodes[2], "me", time.Now()), state.Close(), s.machine("node-03").PowerOff(t.Context()),
		s.Kubernetes("prod").Client.CoreV1().Nodes().Delete(t.Context(), "node-03", metav1.DeleteOptions{}))
	if err != nil {
		t.Fatal(err)
	}
	s.moveToStage("node-03")

	s.runRemoval("provision remove node-03 --cluster prod").says(t, exitDone)
	if r := s.inStage("hold"); strings.Contains(r.out, "node-03") {
		t.Errorf("it is still held:\n%s", r.out)
	}
}

func TestI13AControlPlaneWhoseFileHasMovedIsNotReinstalled(t *testing.T) {
	t.Parallel()
	s := newProdAndStage(t)
	s.moveToStage("node-01")
	s.inStage("install", "--node", "node-01", "--reinstall", "node-01", "--yes").says(t, exitRefused, "--cluster prod")
	s.wantHarmed()
}

func TestI14AMemberThatIsOffIsHeldInTheClusterThatItsFileHasMovedToWithAnEmptyState(t *testing.T) {
	t.Parallel()
	s := newProdAndStage(t)
	s.kill("node-03")
	s.moveToStage("node-03")
	if err := os.RemoveAll(filepath.Join(folderOf(s.Fleet), "state")); err != nil {
		t.Fatal(err)
	}

	held := s.wantPlanned("stage", "node-03", api.ActionHold)
	if !strings.Contains(held.Hint, "remove node-03 --cluster prod") {
		t.Errorf("the hint does not name its removal: %s", held.Hint)
	}
}
