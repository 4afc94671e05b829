package clustercmd

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
)

// Somebody may copy a VLAN or a time server from another site by mistake. The plan shows it before
// the machine boots and cannot be reached.
func TestThePlanSaysWhereTalosWillHaveItsAddress(t *testing.T) {
	t.Parallel()
	node := func(name, args string, action api.Action) api.PlanNode {
		return api.PlanNode{Node: name, Action: action, KernelArgs: "talos.platform=metal " + args}
	}
	const installs = api.ActionInstall
	var out bytes.Buffer
	printNetworks(&out, api.Plan{Nodes: []api.PlanNode{
		node("n-1", "ip=10.0.0.1::10.0.0.9:255.255.255.0:n-1:ens1.1234::1.1.1.1::10.20.0.1 vlan=ens1.1234:ens1", installs),
		node("n-2", "ip=10.0.0.2::10.0.0.9:255.255.255.0:n-2:ens1.1234::1.1.1.1::10.20.0.1 vlan=ens1.1234:ens1", installs),
		node("n-3", "ip=10.0.0.3::10.0.0.9:255.255.255.0:n-3:::::10.20.0.1", installs),
		node("n-4", "ip=10.0.0.4::10.0.0.9:255.255.255.0:n-4:::::", installs),
		node("n-5", "", installs),
		node("n-6", "ip=[fd00::1]::[fd00::9]:64:n-6:eth0:::", installs),
		node("n-7", "ip=10.0.0.7::10.0.0.9:255.255.255.0:n-7:eth7::::", api.ActionSkip),
	}})
	want := `
n-[1-2]: Talos configures its address on ens1.1234, and syncs time from 10.20.0.1
n-3: Talos configures its address on the boot NIC, and syncs time from 10.20.0.1
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("the output (-want +got):\n%s", diff)
	}
}
