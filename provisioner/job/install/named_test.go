package install

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// judgeNamed returns the decision about a machine that is named with --reinstall, while the run "earlier"
// is unfinished.
func judgeNamed(t *testing.T, m *observation.Machine) PlanNode {
	t.Helper()
	m.Node = nodeOf("a", 1)
	l := newLab(t, 1, m.Node)
	defer l.close()
	c, request := l.open(), l.request("a")
	m.Host, m.Facts = m.Node.IP, l.w.machines[0].facts
	m.Probe = talos.Observation{State: talos.Maintenance, Stage: "maintenance", Ready: true, Facts: m.Facts}
	c.env.fleet.Learn(m.Node.ID(), m.Facts)
	request.Reinstall[m.Node.ID()] = true
	return c.planner.judge(t.Context(), m.Node, m, request, "earlier")
}

// I15: A run was interrupted before it wiped a machine, which has then booted its disk.
func TestI15AnInstallationIsTakenForANewOneOnlyIfTheFormerIsKnown(t *testing.T) {
	t.Parallel()
	for former, want := range map[string]api.Action{"": api.ActionHold, "running": api.ActionResume, "another": api.ActionSkip} {
		p := judgeNamed(t, &observation.Machine{
			System: observation.Configured, Running: talos.Running{SystemVolume: "running", Version: "v1.12.0"},
			Record: store.Node{Run: "earlier", State: string(lifecycle.PowerCycled), Reinstall: true, FormerSystem: former},
		})
		if p.Action != want {
			t.Errorf("with the former installation %q: %s (%s), want %s", former, p.Action, p.Reason, want)
		}
	}
}

func TestI16ANamedMachineInMaintenanceIsNotDoneWhileItHasOldSystemVolumes(t *testing.T) {
	t.Parallel()
	for kind, want := range map[talos.VolumeKind]api.Action{talos.SystemVolume: api.ActionHold, talos.UserVolume: api.ActionDone} {
		p := judgeNamed(t, &observation.Machine{
			System: observation.Maintenance, Volumes: []talos.Volume{{Name: "EPHEMERAL", Kind: kind, Disk: "/dev/vdb"}},
		})
		if p.Action != want {
			t.Errorf("with a %s volume: %s (%s), want %s", kind, p.Action, p.Reason, want)
		}
	}
}

func TestI15AReinstallationDoesNotGoOnWithAnotherMachineBehindItsBMC(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2))
		defer l.close()
		first, second := l.w.machines[0], l.w.machines[1]
		first.configured, second.configured = true, true
		l.onEvent = func(e store.Event) {
			if lifecycle.State(e.State) == lifecycle.PowerCycled {
				l.kill()
			}
		}
		r := l.request("a")
		r.Selected, r.Reinstall["a/node-1"] = r.Selected[:1], true
		_, _ = l.run(l.open(), r) // it is killed
		l.onEvent, first.bmc, second.bmc = nil, second.bmc, first.bmc
		if _, err := l.run(l.open(), r); err != nil {
			t.Fatal(err)
		}
		if off, record := l.deeds("a/node-2", didOff), l.record("a/node-1"); len(off) != 0 || api.Cause(record.Cause) != api.CauseIdentity {
			t.Errorf("the other machine had %d power-offs, and the node is %s (%s)", len(off), record.State, record.Cause)
		}
	})
}

// I6: The run died before it stored that the machine is off. The next one does not name it, and so may not go on.
func TestI6APersonIsToldOfAMachineThatAReinstallationHasLeftOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1))
		defer l.close()
		l.w.machines[0].configuredNow()
		l.w.hook = func(what string, _ *machine) {
			if what == "read the power state" {
				l.kill()
			}
		}
		r := l.request("a")
		r.Reinstall["a/node-1"] = true
		_, _ = l.run(l.open(), r) // it is killed
		l.w.hook = nil
		if p := l.planned(t); p.Action != api.ActionHold || !strings.Contains(p.Hint, "provision bmc power on") {
			t.Errorf("%s: %s; %s", p.Action, p.Reason, p.Hint)
		}
	})
}

func TestThePlanOfAReinstallationWarnsOfAnOlderTalos(t *testing.T) {
	t.Parallel()
	for runs, want := range map[string]bool{"v1.99.0": true, nodeOf("a", 1).TalosVersion: false, "v1.2.0": false, "": false} {
		p := judgeNamed(t, &observation.Machine{
			System: observation.Configured, Role: observation.Worker, Running: talos.Running{SystemVolume: "running", Version: runs},
		})
		warned := strings.Join(p.Warnings, "\n")
		if p.Action != api.ActionInstall || (strings.Contains(warned, runs) && strings.Contains(warned, p.TalosVersion)) != want {
			t.Errorf("it runs %q and gets %s: %s (%s) with the warnings %q", runs, p.TalosVersion, p.Action, p.Reason, warned)
		}
	}
}
