package clustercmd

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
)

// The comment of a merge request names these machines, but does not contain their identities (I9).
func TestAPlanInMarkdownNamesMachinesThatAreKnownByTheirBMCAddressAlone(t *testing.T) {
	t.Parallel()
	doubtful := api.PlanNode{
		Node: "node-01", Action: api.ActionInstall, Power: "On", IdentifiedBy: api.ByBMCAddress, BMC: "https://canary-bmc", Facts: identity.Facts{Serial: "canary-serial"},
	}
	off := doubtful
	off.Node, off.Power = "node-02", "Off"
	got := markdownOf(t, api.Plan{Cluster: "x", Nodes: []api.PlanNode{doubtful, off}})
	want := "\n**" + checkThatTheyAreYours(1) + "** (`provision bmc info` shows what they are)\n\n- **node-01**\n"
	if !strings.HasSuffix(got, want) || strings.Contains(got, "canary") {
		t.Errorf("got:\n%s\nwant at its end:\n%s", got, want)
	}
}

// A plan shows the former name of a machine. If the machine is to be power cycled, this is beside
// its name. If the machine is left alone, it is before the reason.
func TestAPlanSaysWhatAMachineWasCalled(t *testing.T) {
	t.Parallel()
	held := api.PlanNode{Node: "crane-01", Action: api.ActionHold, Was: "prod/node-01", Cause: api.CauseConfigured, Reason: "was prod/node-01; run r installed it", Hint: "name it"}
	if got := markdownOf(t, api.Plan{Cluster: "x", Nodes: []api.PlanNode{held}}); !strings.Contains(got, "| was prod/node-01; already configured |") {
		t.Errorf("markdown:\n%s", got)
	}
	installed := api.PlanNode{Node: "crane-02", Action: api.ActionInstall, Was: "prod/node-02"}
	cycled, _ := affected(api.Plan{Nodes: []api.PlanNode{held, installed}})
	if got := strings.Join(cycled, ", "); got != "crane-02 (was prod/node-02)" {
		t.Errorf("these would be power cycled: %s", got)
	}
}

func TestNodesInMaintenanceCountAsInstallations(t *testing.T) {
	t.Parallel()
	plan := api.Plan{Nodes: []api.PlanNode{{Action: api.ActionConfigure}, {Action: api.ActionConfigure}, {Action: api.ActionResume}}}
	var out strings.Builder
	if err := planTable((&session.App{Out: &out}), plan); err != nil {
		t.Fatal(err)
	}
	if got := out.String() + markdownOf(t, plan); !strings.Contains(got, "2 to install, 1 to resume") || !strings.Contains(got, "3 nodes install") {
		t.Errorf("want 2 to install and 1 to resume, which are 3 installations:\n%s", got)
	}
}
