package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// breakStorage puts a file in the place of the backups of prod.
func (s restoreSite) breakStorage() (fix func()) {
	s.t.Helper()
	folder := filepath.Join(s.backups, "prod")
	if err := os.RemoveAll(folder); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(folder, nil, 0o600); err != nil {
		s.t.Fatal(err)
	}
	return func() { _ = os.Remove(folder) } // the next backup fails otherwise
}

func TestARolloutIsRefusedWithoutBackupStorageAndItsPrintedCommandGoesOn(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{})
	checked := func() []doctor.Finding { return report(t, s.provision("doctor", "-o", "json"))["backups"] }
	if found := checked(); len(found) != 1 || found[0].Result != doctor.OK {
		t.Errorf("doctor finds %+v", found)
	}
	s.breakStorage()
	if found := checked(); doctor.Worst(found) != doctor.Fail {
		t.Errorf("doctor finds %+v", found)
	}

	boots := s.boots()
	refused := s.provision("reboot", "--cluster", "prod", "--node", "node-03,node-04", "--no-drain", "--yes")
	if refused.says(t, exitRefused, "snapshot-failed"); !cmp.Equal(boots, s.boots()) {
		t.Errorf("a refused rollout has rebooted nodes: %v", s.boots())
	}
	s.runPrinted(refused, "provision reboot", "--yes").says(t, exitDone, "accepted risk (--no-snapshot)")
	boots["node-03"]++
	boots["node-04"]++
	if diff := cmp.Diff(boots, s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
}

func TestARolloutNeedsRoomForTodaysDatabaseAndDisplacesNoScheduledSnapshot(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	edit(t, s.Fleet, "provision.yaml", "interval: 0s", "interval: 0s, keep: 1")
	reboot := []string{"reboot", "--cluster", "prod", "--node", "node-03", "--no-drain", "--yes"}
	s.provision(reboot...).says(t, exitDone)
	if all := s.files("prod/etcd-*"); len(all) != 2 {
		t.Errorf("the snapshots are %q, want the scheduled one and that of the rollout", all)
	}
	s.provision("cluster", "backup", "list", "prod").says(t, exitDone, "-rollout")
	s.SetEtcdSize("prod", 1<<60, 1<<20)
	s.provision(reboot...).says(t, exitRefused, "snapshot-failed", "1024 PiB more are needed")
}

func TestTheCommandOfAFailingBackupEndsTheFailure(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	fix := s.breakStorage()
	d := startDaemon(t, s.Fleet)
	var all []api.BackupStatus
	d.until("the failure", func() bool {
		all, _ = d.BackupStatuses(t.Context()) // none after an error
		return len(all) == 1 && !all[0].FailingSince.IsZero()
	})
	fix()
	s.provision(strings.Fields(all[0].Command)[1:]...).says(t, exitDone)
	if now, err := d.BackupStatuses(t.Context()); err != nil || len(now) != 1 || now[0].Error+now[0].Remedy+now[0].Command != "" {
		t.Errorf("the status is %+v (%v)", now, err)
	}
}

func TestThePrintedCommandsRestoreTheNewerDataOfASurvivor(t *testing.T) {
	t.Parallel()
	restoreSurvivor(t, talosnode.MemberFault{})
}

func TestThePrintedCommandsRestoreASurvivorWhoseEtcdServesNoClient(t *testing.T) {
	t.Parallel()
	restoreSurvivor(t, talosnode.MemberFault{NotReady: true})
}

func restoreSurvivor(t *testing.T, fault talosnode.MemberFault) {
	t.Helper()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	edit(t, s.Fleet, "provision.yaml", "interval: 0s", "interval: 0s, keep: 1")
	s.loseData("node-01", "node-03")
	if !s.SetMember("prod", "node-02", fault) {
		t.Fatal("node-02 is no member")
	}
	const offer = "provision cluster backup take prod --without-quorum"
	s.provision("cluster", "backup", "take", "prod").says(t, exitFailed, offer)
	d := startDaemon(t, s.Fleet)
	taken := s.runPrinted(s.restore("--dry-run"), offer)
	d.stop()
	if taken.says(t, exitDone); len(s.files("prod/etcd-*")) != 2 {
		t.Errorf("the survivor's snapshot has displaced another: %q", s.files("prod/*"))
	}
	if plan := s.plan(); !strings.Contains(taken.out, plan.Snapshot.Location) || strings.Contains(strings.Join(plan.Notes, ""), offer) {
		t.Errorf("the next plan is %+v", plan)
	}
	s.SetMember("prod", "node-02", talosnode.MemberFault{}) // it would outlast the wipe
	s.runPrinted(taken, "provision cluster restore", "--yes", "--identity", s.key).says(t, exitDone)
	s.isRestored("newer", 1, threePlanes...)
}

func TestTheSuccessorOfTheOnlyControlPlanePrintsTheWayToARestore(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]func(restoreSite) result{
		"its plan is refused": func(s restoreSite) result {
			refused := s.provision("install", "--cluster", "prod", "--yes")
			s.runPrinted(refused, "provision install --cluster prod --until", "--yes").says(s.t, exitDone)
			return s.runPrinted(refused, "provision cluster restore", "--yes", "--identity", s.key)
		},
		"it waits for the old one": func(s restoreSite) result {
			p := startCommand(s.t, "install", "--cluster", "prod", "--accept-data-loss", "--yes", "-o", "json", "--config", s.ConfigFile())
			waits := result{out: p.await("the remedy", func(e store.Event) bool { return strings.Contains(e.Message, "--lost") }).Message}
			s.runPrinted(waits, "provision stop").says(s.t, exitDone)
			p.end()
			return waits
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newRestoreSite(t, fleet.Config{
				Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 2, Workers: 1}}, Adjust: func(m *fleet.Machine) { m.Spare = m.Name == "node-02" },
			})
			s.powerOff("node-01")
			if err := os.Remove(filepath.Join(folderOf(s.Fleet), "nodes", "prod", "node-01.yaml")); err != nil {
				t.Fatal(err)
			}
			s.runPrinted(replace(s), "provision cluster restore prod --lost node-01", "--yes", "--identity", s.key).says(t, exitDone)
			s.isRestored("backed up", 1, "node-02")
		})
	}
}

func TestARemovalIsRefusedWithoutBackupStorageAndItsPrintedCommandGoesOn(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	s.breakStorage()
	refused := s.remove("node-03", "--yes")
	refused.says(t, exitRefused, "snapshot-failed")
	s.runPrinted(refused, "provision remove", "--yes").says(t, exitDone)
	if members := s.etcdMembers(); len(members) != 2 {
		t.Errorf("etcd has the members %q", members)
	}
}
