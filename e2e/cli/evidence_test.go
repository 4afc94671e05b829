package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// running returns a cluster prod that another tool has installed. The state does not know it.
func running(t *testing.T, controlPlanes, workers int, adjust func(*fleet.Machine)) upgradeSite {
	t.Helper()
	return newUpgradeSite(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: controlPlanes, Workers: workers}}, TimeScale: 0.01, Adjust: adjust,
	})
}

func (s upgradeSite) file(node string) string {
	return textOf(s.t, filepath.Join(folderOf(s.Fleet), "nodes/prod", node+".yaml"))
}

// exchangeBMCs gives two nodes each other's bmc.address.
func (s upgradeSite) exchangeBMCs(a, b string) {
	s.t.Helper()
	address := regexp.MustCompile(`address: .*\n`)
	ofA, ofB := address.FindString(s.file(a)), address.FindString(s.file(b))
	edit(s.t, s.Fleet, "nodes/prod/"+a+".yaml", ofA, ofB)
	edit(s.t, s.Fleet, "nodes/prod/"+b+".yaml", ofB, ofA)
}

// dropIPs takes the ip out of the files of some machines, as `inventory discover` writes them.
func (s upgradeSite) dropIPs(machines ...*fleet.Machine) {
	s.t.Helper()
	for _, m := range machines {
		edit(s.t, s.Fleet, "nodes/prod/"+m.Name+".yaml", "ip: "+m.IP.String()+"\n", "")
	}
}

// dropDefaults takes keys out of the cluster's defaults.
func (s upgradeSite) dropDefaults(keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		edit(s.t, s.Fleet, "nodes/prod/_defaults.yaml", key+":", "# "+key+":")
	}
}

func (s upgradeSite) cut(cut fleet.Cut) {
	s.t.Helper()
	if err := s.Cut(s.t.Context(), cut); err != nil {
		s.t.Fatal(err)
	}
}

func (s upgradeSite) provision(args ...string) result {
	s.t.Helper()
	return provision(s.t, append(args, "--config", s.ConfigFile(), "--cluster", "prod")...)
}

// harmed returns the machines that were wiped, or whose power was cut.
func (s upgradeSite) harmed() (names []string) {
	for _, m := range s.Machines() {
		if len(m.Harms()) > 0 {
			names = append(names, m.Name)
		}
	}
	return names
}

func (s upgradeSite) wantHarmed(want ...string) {
	s.t.Helper()
	if diff := cmp.Diff(want, s.harmed()); diff != "" {
		s.t.Errorf("machines that were switched off or wiped (-want +got):\n%s", diff)
	}
}

// wantPlan checks the action and cause of every node of a plan.
func wantPlan(t *testing.T, nodes map[string]api.PlanNode, action api.Action, cause api.Cause) {
	t.Helper()
	for name, n := range nodes {
		if n.Action != action || n.Cause != cause {
			t.Errorf("%s is planned %s, %q: %s; want %s, %q", name, n.Action, n.Cause, n.Reason, action, cause)
		}
	}
}

func TestI1ANodeWhoseTalosAndBMCShowTwoMachinesIsHeldByEveryCommand(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 1, nil)
	first, second := s.Machines()[0], s.Machines()[1]
	s.exchangeBMCs("node-01", "node-02")
	for _, args := range [][]string{nil, {"--node", "node-02"}, {"--node", "node-02", "--reinstall", "node-02"}} {
		nodes := planned(t, s.Fleet, "prod", args...)
		wantPlan(t, nodes, api.ActionHold, api.CauseIdentity)
		for _, m := range s.Machines() {
			if reason := strings.ToLower(nodes["node-02"].Reason); !strings.Contains(reason, strings.ToLower(m.Hardware.UUID)) {
				t.Errorf("with %v the reason does not name the machine of %s: %s", args, m.Name, reason)
			}
		}
	}
	s.provision("--node", "node-02", "--reinstall", "node-02", "--yes").says(t, exitRefused)
	s.provision("bmc", "power", "off", "--node", "node-02", "--yes").says(t, exitRefused, "two different machines")

	// Without an ip, the machine tells as which node it runs.
	s.dropIPs(first, second)
	wantPlan(t, planned(t, s.Fleet, "prod", "--node", "node-02", "--reinstall", "node-02"), api.ActionHold, api.CauseIdentity)

	// Without any answer, the other node's file claims a value of the machine.
	s.cut(fleet.CutTalos)
	edit(t, s.Fleet, "nodes/prod/node-01.yaml", "install:", "mac: "+first.Hardware.MACs[0]+"\ninstall:")
	wantPlan(t, planned(t, s.Fleet, "prod", "--node", "node-02", "--reinstall", "node-02"), api.ActionHold, api.CauseIdentity)
	s.wantHarmed()
}

// Without a talosconfig, nothing shows the mistake before the power cycle. It costs a reboot, and no disk.
func TestI14AMachineIsNotWipedWhileItsNodeStillAnswers(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 2, nil)
	s.dropDefaults("machineConfig", "talosconfig")
	s.exchangeBMCs("node-02", "node-03")
	r, last := provisionCluster(t, s.Fleet, "prod", "--node", "node-02", "--reinstall", "node-02")
	if e := last["node-02"]; r.status != exitRefused || e.Cause != string(api.CauseIdentity) {
		t.Errorf("status %d, last event %+v", r.status, e)
	}
	if harms := s.machine("node-03").Harms(); len(harms) != 1 || harms[0].Wipe != "" {
		t.Errorf("node-03 suffered %+v, want one power cut", harms)
	}
}

func TestI13AControlPlaneWithoutAMachineConfigIsKnownByItsLabel(t *testing.T) {
	t.Parallel()
	s := running(t, 3, 0, nil)
	s.dropDefaults("machineConfig", "talosconfig")
	all := []string{"--reinstall", "node-[01-03]"}
	wantPlan(t, planned(t, s.Fleet, "prod", all...), api.ActionHold, api.CauseEtcd)
	s.provision(append(all, "--yes")...).says(t, exitRefused, "--accept-data-loss")
	wantPlan(t, planned(t, s.Fleet, "prod", append(all, "--accept-data-loss")...), api.ActionInstall, "")

	edit(t, s.Fleet, "nodes/prod/node-01.yaml", "role: controlplane", "rack: r1")
	asked := provisionAt(t, strings.NewReader("no\n"), true, "--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-01", "--reinstall", "node-01")
	for where, text := range map[string]string{"plan": asked.out, "question": asked.err} {
		if !strings.Contains(text, "it may be a control plane, and etcd was not checked") {
			t.Errorf("the %s does not warn of the role:\n%s", where, text)
		}
	}
	s.wantHarmed()
}

func TestI2MembersOfARunningClusterAreFoundWithoutTheirIP(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 2, nil)
	s.dropIPs(s.Machines()...)
	wantPlan(t, planned(t, s.Fleet, "prod"), api.ActionDone, "")

	// Without machine configs, only the cluster knows the addresses.
	s.dropDefaults("machineConfig")
	stale := "ip: " + s.machine("node-03").IP.Next().Next().String() + "\n"
	edit(t, s.Fleet, "nodes/prod/node-03.yaml", "install:", stale+"install:")
	wantPlan(t, planned(t, s.Fleet, "prod"), api.ActionHold, api.CauseConfigured)
	s.provision("--yes").says(t, exitRefused)
	s.wantHarmed()

	// The run has noted where they are, so the other commands find them too.
	s.provision(slices.Concat([]string{"upgrade", "--to", after, "--single-node", "--yes"}, withoutKubernetes)...).says(t, exitDone)
	s.allRun(after)
	edit(t, s.Fleet, "nodes/prod/node-03.yaml", stale, "")
	var report health.Report
	r := provision(t, "cluster", "health", "prod", "--config", s.ConfigFile(), "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &report); err != nil {
		t.Fatalf("%v\n%s", err, r.err)
	}
	for i, n := range report.Nodes {
		if want := s.Machines()[i].IP.String(); n.Host != want || n.Version != after {
			t.Errorf("health has %+v, want it at %s", n, want)
		}
	}
}

func TestANodeWithoutAnIPIsFollowedToTheAddressOfItsConfig(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, nil, one)}
	s.dropIPs(s.Machines()...)
	r, last := provisionCluster(t, s.Fleet, "prod")
	if e := last["node-01"]; r.status != exitDone || e.State != "Ready" {
		t.Errorf("status %d, last event %+v", r.status, e)
	}
}

func TestI11AnUpgradeNotesThatItsMachinesAreInstalled(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 1, nil)
	s.provision(slices.Concat([]string{"upgrade", "--to", after, "--single-node", "--yes"}, withoutKubernetes)...).says(t, exitDone)
	s.cut(fleet.CutTalos)
	wantPlan(t, planned(t, s.Fleet, "prod"), api.ActionHold, api.CauseConfigured)
}

func TestI14ARunningClusterOutOfReachCostsOneReboot(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits until a timeout has passed")
	s := running(t, 3, 1, nil)
	edit(t, s.Fleet, "provision.yaml", "bootTimeout: 2m", "bootTimeout: 10s")
	s.cut(fleet.CutTalos)
	for _, format := range []string{"table", "markdown"} {
		s.provision("plan", "-o", format).says(t, exitDone, "MAY BE IN USE", "The state is new", "node-04 is power cycled first")
	}
	_, last := provisionCluster(t, s.Fleet, "prod")
	if diff := cmp.Diff(map[string]string{"node-01": "Held", "node-02": "Held", "node-03": "Held", "node-04": "Failed"}, states(last)); diff != "" {
		t.Errorf("last states (-want +got):\n%s", diff)
	}
	s.wantHarmed("node-04")
	if harms := s.machine("node-04").Harms(); len(harms) != 2 || harms[1].Ran != "" || harms[1].Wipe != "" {
		t.Errorf("node-04 suffered %+v, want one power cut of its system, and one of the halted Talos", harms)
	}
}

func TestI14AnAutomaticInstallLeavesAMachineThatIsOnToAPersonOrAKey(t *testing.T) {
	t.Parallel()
	f := autoFleet(t, fleet.Config{Nodes: 3, Adjust: func(m *fleet.Machine) { m.AddOtherSystem("/dev/vda") }})
	for _, m := range f.Machines() {
		m.SwitchOnSilently()
	}
	d := startDaemon(t, f)
	d.until("the first inventory", func() bool { return len(d.marks()) > 0 })
	d.afterEdit(func() { mark(t, f, "node-02") })
	first := d.finished()
	if held := first.Summary.Held; len(held) != 1 || held[0].Cause != string(api.CauseInUse) {
		t.Errorf("the run has held %+v, want node-02 because it may be in use", held)
	}
	untouched(t, f.Machines()...)

	edit(t, f, "provision.yaml", "autoInstall: true", "autoInstall: true\n  installPoweredOn: true")
	d.reload()
	d.afterEdit(func() { mark(t, f, "node-03") })
	if done := d.finished(first.ID).Summary.Done; len(done) != 1 || done[0].Name != "node-03" {
		t.Errorf("with the key, the run has done %+v", done)
	}
}

func TestI15TheWorkOfARestoredBackupDoesNotGoOn(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 1, nil)
	backup, state := filepath.Join(t.TempDir(), "backup"), filepath.Join(folderOf(s.Fleet), "state")
	d := startDaemon(t, s.Fleet)
	resume := s.machine("node-02").PausePOST()
	reinstall := []string{"--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-02", "--reinstall", "node-02", "--no-drain", "--yes", "-o", "json"}
	p := startCommand(t, reinstall...)
	p.await("the power cycle", reaches("PowerCycled", ""))
	provision(t, "state", "backup", backup, "--config", s.ConfigFile()).says(t, exitDone)
	resume()
	p.await("Ready", reaches("Ready", ""))
	p.end()
	d.stop()
	harms := len(s.machine("node-02").Harms())

	if err := os.RemoveAll(state); err != nil {
		t.Fatal(err)
	}
	provision(t, "state", "restore", backup, "--config", s.ConfigFile()).says(t, exitDone, "of prod, which was to wipe node-02")
	d = startDaemon(t, s.Fleet)
	for _, r := range d.runs() {
		if r.Finished.IsZero() && !r.Stopped {
			t.Errorf("the daemon continues %+v", r)
		}
	}
	// Even the same command finds that the installation which was to be wiped is gone.
	wantPlan(t, planned(t, s.Fleet, "prod", "--node", "node-02", "--reinstall", "node-02"), api.ActionDone, "")
	provision(t, reinstall...).says(t, exitDone)
	if now := s.machine("node-02").Harms(); len(now) != harms {
		t.Errorf("node-02 suffered %+v after the restore", now[harms:])
	}
}

func TestI13AControlPlaneIsReinstalledThroughBoardsThatOnlyTheirBMCsTellApart(t *testing.T) {
	t.Parallel()
	s := running(t, 3, 0, nil)
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	for range 2 { // without a state, and with one
		r, last := provisionCluster(t, s.Fleet, "prod", "--node", "node-03", "--reinstall", "node-03", "--no-drain")
		if r.status != exitDone || last["node-03"].State != "Ready" {
			t.Fatalf("status %d, last event %+v", r.status, last["node-03"])
		}
	}
	if s.wantHarmed("node-03"); s.Outages("prod") != 0 {
		t.Errorf("etcd lost its quorum %d times", s.Outages("prod"))
	}
}

func TestI7EachBoardOfAChassisHasItsOwnIntervalForARescue(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits until a timeout has passed")
	s := running(t, 1, 2, func(m *fleet.Machine) { m.Faults.UpgradeHangs = m.Role == fleet.RoleWorker })
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1h")
	s.provision(slices.Concat([]string{"upgrade", "--to", after, "--single-node", "--yes", "--bmc-rescue", "--reboot-timeout", "10s"}, withoutKubernetes)...).says(t, exitDone)
	s.wantHarmed("node-02", "node-03")
}

func TestI1AMachineThatAnswersAsAnotherNodeIsNotDead(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}})
	if err := s.machine("node-03").PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 2 { // with a state that has not seen the machines, and with one that has
		s.exchangeBMCs("node-02", "node-03")
		s.remove("node-03", "--dead", "--yes").says(t, exitRefused, "wrong-machine")
		s.remove("node-03", "--yes").says(t, exitRefused, "wrong-machine")
		s.exchangeBMCs("node-02", "node-03")
		s.provision("--exclude", "node-03", "--yes").says(t, exitDone)
	}
	if harms := s.machine("node-02").Harms(); len(harms) > 0 {
		t.Errorf("node-02 suffered %+v", harms)
	}
}

func TestI6AnEtcdThatPullsItsImageIsNotTakenForAnEmptyOne(t *testing.T) {
	t.Parallel()
	f := newClusters(t, nil, one)
	resume := f.Machines()[0].PauseEtcdPull()
	p := startProcessOn(t, f, "prod")
	p.await("the wait for evidence", func(e store.Event) bool { return strings.Contains(e.Message, "not yet confirmed empty") })
	if n := bootstraps(f); n != 0 {
		t.Errorf("etcd was bootstrapped %d times during its pull", n)
	}
	resume()
	p.await("Ready", reaches("Ready", ""))
	if status := p.end(); status != exitDone || bootstraps(f) != 1 {
		t.Errorf("status %d after %d bootstraps", status, bootstraps(f))
	}
}
