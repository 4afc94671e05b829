package cli_test

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/standins"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// ordinaryCluster collects what the operators of one cluster have.
type ordinaryCluster struct {
	rook     standins.RookOptions
	piraeus  standins.PiraeusOptions
	volumes  []standins.Volume
	vms      []standins.VM
	database []string
	workflow bool
}

// ordinaryStates put no data at risk.
func ordinaryStates() map[string]func(*ordinaryCluster) {
	return map[string]func(*ordinaryCluster){
		"an old crash keeps Ceph at HEALTH_WARN": func(c *ordinaryCluster) { c.rook.Warnings["RECENT_CRASH"] = "1 daemons have recently crashed" },
		"Ceph is behind with scrubbing":          func(c *ordinaryCluster) { c.rook.Warnings["PG_NOT_DEEP_SCRUBBED"] = "3 pgs not deep-scrubbed in time" },
		"somebody has set noout":                 func(c *ordinaryCluster) { c.rook.Warnings["OSDMAP_FLAGS"] = "noout flag(s) set" },
		"Rook manages its budgets":               func(c *ordinaryCluster) { c.rook.ManagePodBudgets = true },
		"a volume of Piraeus has a tie breaker":  func(c *ordinaryCluster) { c.piraeus.TieBreaker = "node-03" },
		"a volume of Longhorn is detached": func(c *ordinaryCluster) {
			c.volumes = append(c.volumes, standins.Volume{Name: "pvc-detached", Nodes: threeWorkers(), Detached: true})
		},
		"a volume of Longhorn was never used": func(c *ordinaryCluster) {
			c.volumes = append(c.volumes, standins.Volume{Name: "pvc-new", Nodes: []string{"node-02"}, NeverUsed: true})
		},
		"a VM is stopped":                func(c *ordinaryCluster) { c.vms = append(c.vms, standins.VM{Name: "halted", Stopped: true}) },
		"a VM is shut down by the drain": func(c *ordinaryCluster) { c.vms = append(c.vms, standins.VM{Name: "plain", Node: "node-02"}) },
		"a VM migrates with a hot-plugged disk": func(c *ordinaryCluster) {
			c.vms = append(c.vms, standins.VM{Name: "mobile", Node: "node-02", Strategy: standins.LiveMigrate, HasHotplugDisk: true})
		},
		"the budget of a database's primary allows nothing": func(c *ordinaryCluster) { c.database = threeWorkers() },
		"a workflow has finished":                           func(c *ordinaryCluster) { c.workflow = true },
	}
}

// One cluster has all the states, because any of them would stop its rollout.
func TestI27OrdinaryStatesOfOperatorsStopNoRollout(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 3, standins.Options{ServiceProxy: true})

	c := ordinaryCluster{
		rook:    standins.RookOptions{Nodes: threeWorkers(), Warnings: map[string]string{}},
		piraeus: standins.PiraeusOptions{Nodes: []string{"node-02", "node-04"}},
		volumes: []standins.Volume{{Name: "pvc-two", Nodes: []string{"node-02", "node-03"}}},
	}
	for _, add := range ordinaryStates() {
		add(&c)
	}

	site.test("all at once", func(t *testing.T, s operatorSite) {
		rook := s.StartRook(t, c.rook)
		piraeus := s.StartPiraeus(t, c.piraeus)
		longhorn := s.StartLonghorn(t, threeWorkers(), c.volumes...)
		kubevirt := s.StartKubeVirt(t, time.Second, c.vms...)
		s.StartPostgres(t, "database", c.database...)
		if c.workflow {
			s.startWorkflows()
		}
		s.awaitBudgets()

		plan := s.planReboot("node-[02-04]")
		plan.wantHeld()
		plan.wantNone(finding.CodeStorageDegraded)
		plan.wantNone(finding.CodeBudget)

		s.reboot("node-[02-04]").says(t, exitDone)
		s.wantRebooted(threeWorkers()...)
		wantCopies(t, "Rook", rook.Data, 2, 3)
		wantCopies(t, "Piraeus", piraeus.Data, 1, 2)
		wantCopies(t, "Longhorn", longhorn.Data("pvc-two"), 1, 2)
		if stopped := kubevirt.ShutDown(); kubevirt.Running() != 2 || len(stopped) != 1 {
			t.Errorf("%d VMs run, and %v were shut down", kubevirt.Running(), stopped)
		}
	})
}
