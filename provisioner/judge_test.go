package provisioner

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/internal/observation"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
)

// I2, I6: A run had to wipe an installed machine, and died after it had powered it off. Then the
// machine's file was moved to another cluster. The next run must not wipe it, and must say why it
// is off.
func TestAMachineThatAnInterruptedReinstallSwitchedOffIsLeftToAPerson(t *testing.T) {
	t.Parallel()
	for at, want := range map[step]string{
		stepPoweringOff: "run r1 switched it off",
		stepOff:         "run r1 switched it off",
		stepPoweringOn:  "run r1 switched it off",
		stepNone:        "run r0 installed it, and it does not answer",
	} {
		m := &observation.Machine{
			BMC:    bmc.Identity{PowerState: bmc.Off},
			Known:  machines.Found{Machine: store.Machine{ConfiguredBy: "r0"}},
			Record: store.Node{Run: "r1", State: string(Armed), Step: string(at)},
		}
		p := new(Controller).judgeSilent(PlanNode{Cluster: "b", Node: "node-1", installedBy: "r0"}, m, Request{})
		if p.Action != ActionHold || !strings.Contains(p.Reason, want) || !strings.Contains(p.Hint, "--reinstall") {
			t.Errorf("after step %q: %s, %q; %s", at, p.Action, p.Reason, p.Hint)
		}
	}
}
