package clustercmd

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/api"
)

// All flags that a user gives reach the daemon.
func TestTheFlagsOfAnUpgradeReachTheDaemon(t *testing.T) {
	t.Parallel()
	var f upgradeFlags
	c := &cobra.Command{Use: "upgrade"}
	f.register(c)
	err := c.ParseFlags(strings.Fields("--to v1.14.0 --method pxe --api legacy --max-unavailable 25% --canary node-04 --order rack --running-kubernetes v1.36.0" +
		" --stops --no-drain --no-health --single-node --bmc-rescue --powercycle --evict-bare-pods --keep-emptydir --outside-window --continue" +
		" --gate-timeout 1m --pull-timeout 2m --drain-timeout 3m --install-timeout 4m --reboot-timeout 5m --verify-timeout 90s"))
	if err != nil {
		t.Fatal(err)
	}
	want := api.UpgradeRequest{
		To: "v1.14.0", Method: "pxe", API: "legacy", MaxUnavailable: "25%", Canary: "node-04", Order: "rack", KubernetesVersion: "v1.36.0",
		Stops: true, NoDrain: true, NoHealth: true, SingleNode: true, BMCRescue: true, PowerCycle: true, EvictBarePods: true, KeepEmptyDir: true, OutsideWindow: true, Continue: true,
		GateTimeout: "1m0s", PullTimeout: "2m0s", DrainTimeout: "3m0s", InstallTimeout: "4m0s", RebootTimeout: "5m0s", VerifyTimeout: "1m30s",
	}
	if diff := cmp.Diff(want, f.UpgradeRequest); diff != "" {
		t.Errorf("the request (-want +got):\n%s", diff)
	}
	if err := c.ParseFlags([]string{"--gate-timeout", "soon"}); err == nil {
		t.Error("a text that is no time is accepted")
	}
	if err := c.ParseFlags([]string{"--gate-timeout", "0"}); err != nil || f.GateTimeout != "" {
		t.Errorf("a time of 0 is sent as %q, want the configured one: %v", f.GateTimeout, err)
	}
}
