package cli_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/standins"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// Each kind of storage is slow on another node, so that the wait for one never covers for another.
func TestI27ByDefaultTheNextNodeWaitsUntilTheDataIsRedundantAgain(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 4, standins.Options{ServiceProxy: true})

	site.test("with healthy data", func(t *testing.T, s operatorSite) {
		piraeus := s.StartPiraeus(t, standins.PiraeusOptions{Nodes: []string{"node-02", "node-03"}, TieBreaker: "node-04"})
		longhorn := s.StartLonghorn(t, threeWorkers(), standins.Volume{Name: "pvc-three", Nodes: threeWorkers()}).Data("pvc-three")
		rook := s.StartRook(t, standins.RookOptions{Nodes: []string{"node-03", "node-04", "node-05"}, ChecksLate: true})
		piraeus.SetRecovery("node-02", longRecovery)
		longhorn.SetRecovery("node-03", longRecovery)
		rook.SetRecovery("node-04", longRecovery)

		plan := s.planReboot("node-[02-05]")
		plan.wantNamed(finding.CodeCheckPassed, "Piraeus", "Longhorn", "Rook")
		plan.wantUnnamed(finding.CodeDowntime, "linstor-satellite")
		plan.wantUnnamed(finding.CodeNotVerified, "linstor.csi.linbit.com", "driver.longhorn.io", "rbd.csi.ceph.com")

		s.reboot("node-[02-05]").says(t, exitDone)
		s.wantRebooted("node-02", "node-03", "node-04", "node-05")
		wantCopies(t, "Piraeus", piraeus.Data, 1, 2)
		wantCopies(t, "Longhorn", longhorn, 2, 3)
		wantCopies(t, "Rook", rook.Data, 2, 3)
	})
}

func TestI27LonghornsDefaultsOnTwoWorkersStopNoRollout(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 2, standins.Options{})
	workers := []string{"node-02", "node-03"}

	site.test("with a volume that is created meanwhile", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, workers, standins.Volume{Name: "pvc-old", Nodes: workers, Wanted: 3})
		data := longhorn.Data("pvc-old")
		data.SetRecovery("node-02", standins.Forever)
		s.planReboot("node-[02-03]").wantNone(finding.CodeStorageDegraded)

		var user sync.WaitGroup
		defer user.Wait()
		user.Go(func() {
			s.eventually("the recovery", func() bool { return data.IsRecovering("node-02") })
			longhorn.AddVolume(standins.Volume{Name: "pvc-new", Nodes: workers, Wanted: 3})
			data.SetRecovery("node-02", longRecovery)
		})

		s.reboot("node-[02-03]").says(t, exitDone)
		s.wantRebooted(workers...)
		wantCopies(t, "Longhorn", data, 1, 2)
	})
}

func TestI27DegradedDataNeedsConsentAndIsStillAwaited(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 4, standins.Options{ServiceProxy: true})

	site.test("with failed disks in a node that is left alone", func(t *testing.T, s operatorSite) {
		copies := []string{"node-02", "node-03", "node-05"}
		piraeus := s.StartPiraeus(t, standins.PiraeusOptions{Nodes: copies})
		longhorn := s.StartLonghorn(t, copies, standins.Volume{Name: "pvc-three", Nodes: copies}).Data("pvc-three")
		rook := s.StartRook(t, standins.RookOptions{Nodes: []string{"node-03", "node-04", "node-05"}})
		all := map[string]*standins.Data{"Piraeus": piraeus.Data, "Longhorn": longhorn, "Rook": rook.Data}
		for _, data := range all {
			data.Lose("node-05")
		}
		rook.AwaitCheck(t)

		s.planReboot("node-[02-04]").wantNamed(finding.CodeStorageDegraded, "Piraeus", "Longhorn", "Rook")
		s.reboot("node-[02-04]").says(t, exitRefused, string(finding.CodeStorageDegraded))
		s.wantRebooted()

		piraeus.SetRecovery("node-02", longRecovery)
		rook.SetRecovery("node-03", longRecovery)
		s.reboot("node-[02-04]", "--accept-degraded-storage").says(t, exitDone)
		s.wantRebooted(threeWorkers()...)
		for name, data := range all {
			wantCopies(t, name, data, 1, 2)
		}
	})

	site.test("but not for the budget of a host that Rook has lost", func(t *testing.T, s operatorSite) {
		s.StartRook(t, standins.RookOptions{Nodes: threeWorkers(), ManagePodBudgets: true, Forgotten: []string{"removed"}})

		s.provision("reboot", "--node", "node-[02-04]", "--dry-run").says(t, exitDone)
	})

	site.test("after a split brain", func(t *testing.T, s operatorSite) {
		piraeus := s.StartPiraeus(t, standins.PiraeusOptions{Nodes: []string{"node-02", "node-03"}, TieBreaker: "node-04"})
		piraeus.SplitBrain("node-03")

		s.planReboot("node-[02-03]").wantNamed(finding.CodeStorageDegraded, "pvc-drbd", "node-02", "node-03", "StandAlone")
		s.provision("cluster", "health", "-o", "json").says(t, exitDone, string(finding.CodeStorageDegraded), "pvc-drbd")
	})

	site.test("with a copy that the rollout has lost for good", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, threeWorkers(), standins.Volume{Name: "pvc-lost", Nodes: threeWorkers()}).Data("pvc-lost")
		longhorn.SetRecovery("node-02", standins.Forever)

		s.reboot("node-[02-03]", "--gate-timeout", "1s").failure().says(t, exitFailed, string(rollout.VerdictStorage), "pvc-lost")
		s.wantRebooted("node-02")

		s.provision("resume", "--accept-degraded-storage", "--yes").says(t, exitDone)
		s.wantRebooted("node-02", "node-03")
		wantCopies(t, "Longhorn", longhorn, 1, 2)

		s.provision("cluster", "health", "-o", "json").says(t, exitDone, string(finding.CodeStorageDegraded), "pvc-lost")
	})

	site.test("and no advice outlasts an abandoned rollout", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, threeWorkers(), standins.Volume{Name: "pvc-left", Nodes: threeWorkers()}).Data("pvc-left")
		longhorn.SetRecovery("node-02", standins.Forever)
		s.reboot("node-[02-03]", "--gate-timeout", "1s").says(t, exitFailed, "--accept-degraded-storage")

		s.provision("reboot", "--abandon", "--yes").says(t, exitDone)
		if c := shownCondition(t, s.Fleet); len(c.Blockers) == 0 || strings.Contains(c.Blockers[0].Hint, "--accept-degraded-storage") {
			t.Errorf("the condition is %+v", c)
		}
	})
}

func TestI27AnInterruptedRolloutStillWaitsForTheData(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 3, standins.Options{ServiceProxy: true})

	site.test("a kill during a recovery", func(t *testing.T, s operatorSite) {
		piraeus := s.StartPiraeus(t, standins.PiraeusOptions{Nodes: []string{"node-02", "node-03"}, TieBreaker: "node-04"})
		piraeus.SetRecovery("node-02", standins.Forever)

		p := startCommand(t, "reboot", "--node", "node-[02-03]", "--config", s.ConfigFile(), "--cluster", "prod", "--yes", "-o", "json")
		s.eventually("the recovery", func() bool { return piraeus.IsRecovering("node-02") && s.cordoned() == nil })
		if err := p.cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		p.end()

		// The rollout itself has degraded the data, so it needs no consent.
		piraeus.SetRecovery("node-02", longRecovery)
		s.provision("resume", "--yes").says(t, exitDone)
		s.wantRebooted("node-02", "node-03")
		wantCopies(t, "Piraeus", piraeus.Data, 1, 2)
	})

	site.test("a recovery that makes no progress", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, threeWorkers(), standins.Volume{Name: "pvc-stuck", Nodes: threeWorkers()}).Data("pvc-stuck")
		longhorn.SetRecovery("node-02", standins.Forever)

		failed := s.reboot("node-[02-03]", "--gate-timeout", "4s")
		failed.failure().says(t, exitFailed, "pvc-stuck")
		s.wantRebooted("node-02")

		longhorn.SetRecovery("node-02", 0)
		s.provision("resume", "--yes").says(t, exitDone)
		s.wantRebooted("node-02", "node-03")
		wantCopies(t, "Longhorn", longhorn, 2, 3)
	})
}

func TestI27AReinstallationOfStorageNodesWaitsForTheData(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 3, standins.Options{})

	site.test("two nodes of Ceph", func(t *testing.T, s operatorSite) {
		rook := s.StartRook(t, standins.RookOptions{Nodes: threeWorkers()})
		rook.SetRecovery("node-02", longRecovery)
		rook.SetRecovery("node-03", longRecovery) // either may go last

		s.provision(strings.Fields("--node node-[02-03] --reinstall node-[02-03] --yes")...).says(t, exitDone)
		s.wantHarmed("node-02", "node-03")
		wantCopies(t, "Rook", rook.Data, 2, 3)
	})
}
