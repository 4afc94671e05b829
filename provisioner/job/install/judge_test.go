package install

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// I2, I6: A run had to wipe an installed machine, and died after it had powered it off. Then the
// machine's file was moved to another cluster. The next run must not wipe it, and must say why it
// is off.
func TestAMachineThatAnInterruptedReinstallSwitchedOffIsLeftToAPerson(t *testing.T) {
	t.Parallel()
	for at, want := range map[step]string{
		stepPoweringOff: "run r1 powered it off",
		stepOff:         "run r1 powered it off",
		stepPoweringOn:  "run r1 powered it off",
		stepNone:        "run r0 installed it",
	} {
		m := &observation.Machine{
			BMC:    bmc.Identity{PowerState: bmc.Off},
			Known:  machines.Found{Machine: store.Machine{ConfiguredBy: "r0"}},
			Record: store.Node{Run: "r1", State: string(lifecycle.Armed), Step: string(at)},
		}
		p := (&planner{env: &environment{}}).judgeSilent(PlanNode{Cluster: "b", Node: "node-1", installedBy: "r0"}, m, Request{})
		wasToBeWiped := at != stepNone
		if p.Action != api.ActionHold || !strings.Contains(p.Reason, want) || strings.Contains(p.Hint, "--reinstall") != wasToBeWiped {
			t.Errorf("after step %q: %s, %q; %s", at, p.Action, p.Reason, p.Hint)
		}
	}
}

func TestEachSkippedNodeGetsItsOwnReason(t *testing.T) {
	t.Parallel()
	pl := &planner{env: &environment{opts: Options{Site: "east"}}}
	outdated := &observation.Machine{System: observation.Configured}
	outdated.Running.Version = "v1.14.1"
	skipped := map[string]PlanNode{
		"install is not true": pl.judge(t.Context(), inventory.Node{}, nil, Request{}, ""),
		`"west"`:              pl.judge(t.Context(), inventory.Node{Install: true, Labels: map[string]string{SiteLabel: "west"}}, nil, Request{}, ""),
		"upgrade --cluster b": pl.judgeConfigured(PlanNode{Until: api.UntilMaintenance, node: inventory.Node{Cluster: "b", Install: true, TalosVersion: "v1.14.2"}}, outdated),
		"run r1":              pl.judgeConfigured(PlanNode{}, &observation.Machine{Record: store.Node{Run: "r1", State: string(lifecycle.Maintenance)}}),
	}
	for own, p := range skipped {
		for reason := range skipped {
			if p.Action != api.ActionSkip || strings.Contains(p.Reason, reason) != (reason == own) {
				t.Errorf("want a skip for %s only, got %s: %s", own, p.Action, p.Reason)
			}
		}
	}
}

func TestI6ARefusalNamesTheInterruptedRunThatLeftTheMachineOff(t *testing.T) {
	t.Parallel()
	invalid := inventory.Node{Cluster: "a", Name: "node-1", Install: true, KernelArgs: wipeArg + "=system"}
	for power, want := range map[bmc.PowerState]bool{bmc.Off: true, bmc.On: false} {
		m := &observation.Machine{
			BMC:    bmc.Identity{PowerState: power},
			Record: store.Node{Run: "run-17", State: string(lifecycle.Armed), Step: string(stepOff)},
		}
		p := (&planner{env: &environment{}}).judge(t.Context(), invalid, m, Request{}, "run-17")
		if p.Cause != api.CauseArguments || strings.Contains(p.Reason, "run-17") != want {
			t.Errorf("with power %s: %s: %s", power, p.Cause, p.Reason)
		}
	}
}
