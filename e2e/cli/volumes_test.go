package cli_test

import (
	"encoding/json"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// smallBootDisk gives workers their /var and a user's volume on a second disk.
func smallBootDisk(m *fleet.Machine) {
	if m.Role == fleet.RoleWorker {
		m.AddVolume("EPHEMERAL", "/dev/vdb")
		m.AddVolume("archive", "/dev/vdb")
	}
}

// partitions returns the UUID of each partition of a machine, by its label.
func partitions(m *fleet.Machine) map[string]string {
	uuids := map[string]string{}
	for _, p := range m.Partitions() {
		uuids[p.Label] = p.UUID
	}
	return uuids
}

func TestI16ARemovalNamesEveryDiskAndNeedsConsentForAUsersVolume(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Adjust: smallBootDisk, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	s.remove("node-02", "--yes").says(t, exitRefused, "all of /dev/vda", "all of /dev/vdb, with EPHEMERAL, archive", "--wipe-volumes archive")
	s.remove("node-02", "--yes", "--wipe-volumes", "another").says(t, exitRefused, "archive on /dev/vdb")
	s.wantHarmed()
	s.remove("node-02", "--yes", "--wipe-volumes", "archive").says(t, exitDone)
	if left := s.machine("node-02").Partitions(); len(left) > 0 {
		t.Errorf("node-02 still has %v", left)
	}

	// A removed node is no member, whatever its file says.
	for _, install := range []string{"true", "false"} {
		edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: true", "install: "+install)
		var report health.Report
		r := provision(t, "cluster", "health", "prod", "--config", s.ConfigFile(), "-o", "json")
		if err := json.Unmarshal([]byte(r.out), &report); err != nil || !report.Healthy || len(report.Nodes) != 1 {
			t.Errorf("with install: %s, health says %+v, %v\n%s", install, report, err, r.err)
		}

		warns := slices.ContainsFunc(report.Removed, func(f verdict.Finding) bool { return f.Node == "node-02" })
		if warns != (install == "true") {
			t.Errorf("with install: %s, health warns of %+v", install, report.Removed)
		}
	}
}

func TestANodeThatRegistersNothingIsHealthyWithoutANodeObject(t *testing.T) {
	t.Parallel()
	f := newClusters(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})
	put(t, f, "unregistered.yaml", "machine: {kubelet: {skipNodeRegistration: true}}\n")
	edit(t, f, "nodes/prod/node-02.yaml", "install:", "configPatches: [../../unregistered.yaml]\ninstall:")
	r, _ := provisionCluster(t, f, "prod")
	r.says(t, exitDone)
	provision(t, "cluster", "health", "prod", "--config", f.ConfigFile()).says(t, exitDone)
}

func TestI16AReinstallationLeavesNoOldSystemVolumeAndKeepsTheUsersOnOtherDisks(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 1, func(m *fleet.Machine) {
		if smallBootDisk(m); m.Role == fleet.RoleWorker {
			m.AddVolume("scratch", "/dev/vda")
		}
	})
	before := partitions(s.machine("node-02"))
	named := []string{"--node", "node-02", "--reinstall", "node-02", "--no-drain"}
	wantPlan(t, planned(t, s.Fleet, "prod", named...), api.ActionHold, api.CauseVolumes)

	reinstall := slices.Concat(named, []string{"--wipe-volumes", "scratch"})
	lost := planned(t, s.Fleet, "prod", reinstall...)["node-02"].Destroys
	if len(lost) != 2 || !strings.Contains(lost[0], "scratch") || lost[1] != "EPHEMERAL on /dev/vdb (disk serial DATA0002-1)" {
		t.Errorf("the plan destroys %q", lost)
	}
	s.provision(append(reinstall, "--yes")...).says(t, exitDone)
	var kept []string
	for label, uuid := range partitions(s.machine("node-02")) {
		if before[label] == uuid {
			kept = append(kept, label)
		}
	}
	if diff := cmp.Diff([]string{"u-archive"}, kept); diff != "" {
		t.Errorf("partitions that are still the old ones (-want +got):\n%s", diff)
	}
}

func TestI12ANodeThatCannotPullItsInstallerIsNotWiped(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}, Releases: []string{after}})
	r, last := provisionCluster(t, s.Fleet, "prod", "--node", "node-02", "--reinstall", "node-02", "--no-drain")
	if e := last["node-02"]; r.status != exitRefused || e.Cause != string(api.CauseInstaller) {
		t.Errorf("status %d, last event %+v", r.status, e)
	}
	s.wantHarmed()
}

func TestReinstallCountsAfterAnInterruptedFirstInstallation(t *testing.T) {
	t.Parallel()
	f := newClusters(t, func(m *fleet.Machine) { m.Faults.NeverReady = m.Role == fleet.RoleWorker }, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})
	edit(t, f, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	for range 2 {
		p := startProcessOn(t, f, "prod")
		e := p.await("the installed worker", func(e store.Event) bool { return e.Node == "node-02" && e.State == "Installed" })
		if strings.Count(e.Message, "run resumed") > 1 {
			t.Errorf("the message grows: %s", e.Message)
		}
		if err := p.cmd.Process.Signal(syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		p.end()
	}
	old := partitions(f.Machines()[1])["STATE"]
	r, _ := provisionCluster(t, f, "prod", "--node", "node-02", "--reinstall", "node-02", "--until", "installed")
	if now := partitions(f.Machines()[1])["STATE"]; r.status != exitDone || now == old || now == "" {
		t.Errorf("status %d, and STATE was %q and is %q\n%s", r.status, old, now, r.out)
	}
}

func TestThePlanSaysWhenTheInstallDiskHoldsAnotherSystem(t *testing.T) {
	t.Parallel()
	f := newClusters(t, func(m *fleet.Machine) { m.AddOtherSystem("/dev/vda") }, one)
	r, _ := provisionCluster(t, f, "prod", "--until", "maintenance")
	r.says(t, exitDone)
	n := planned(t, f, "prod")["node-01"]
	if n.Action != api.ActionConfigure || !slices.ContainsFunc(n.Destroys, func(lost string) bool { return strings.Contains(lost, "/dev/vda, with EFI") }) {
		t.Errorf("node-01 is planned %s, and destroys %q", n.Action, n.Destroys)
	}
	r, _ = provisionCluster(t, f, "prod", "--until", "configured")
	r.says(t, exitDone, "and replaces all of /dev/vda")
}

func TestI16AWipeNeedsConsentForVolumesThatAreLostWithTheSystemDisk(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}, Adjust: func(m *fleet.Machine) {
		m.AddDirectory("cache")
		m.AddEncryptedVolume("vault", "/dev/vdb", true)
		m.AddEncryptedVolume("escrowed", "/dev/vdb", true, false)
	}})
	named := []string{"--node", "node-02", "--reinstall", "node-02", "--wipe-volumes"}
	for _, one := range []string{"cache", "vault"} {
		wantPlan(t, planned(t, s.Fleet, "prod", append(named, one)...), api.ActionHold, api.CauseVolumes)
		s.remove("node-02", "--yes", "--wipe-volumes", one).says(t, exitRefused, "--wipe-volumes cache,vault")
	}
	s.wantHarmed()

	n := planned(t, s.Fleet, "prod", append(named, "cache,vault")...)["node-02"]
	if n.Action != api.ActionInstall || len(n.Destroys) != 2 || !strings.Contains(n.Destroys[0], "cache") ||
		!strings.Contains(n.Destroys[1], "vault") || strings.Contains(n.Destroys[1], "escrowed") {
		t.Errorf("node-02 is planned %s, and destroys %q; a volume with a key that needs no STATE survives", n.Action, n.Destroys)
	}
}
