package install

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/tftp"
)

func TestTheFailureOfANodeNamesItsUnacknowledgedTFTP(t *testing.T) {
	t.Parallel()
	const diagnosis = "TFTP and a firewall"
	own, router := netip.MustParseAddrPort("10.0.0.57:2070"), netip.MustParseAddrPort("10.1.0.1:2070")
	for _, client := range []netip.AddrPort{own, router} {
		c := atWork(t, lifecycle.PowerCycled, stepNone)
		n := pipelineOf(c, "a/node-1")
		c.ObserveLease(dhcp.Lease{Class: dhcp.ClassPXE, MAC: board1.MACs[0], IP: own.Addr()})
		c.ObserveTFTP(tftp.Transfer{Client: client, Started: time.Now(), Outcome: tftp.Failed, Diagnosis: diagnosis})
		if cause, reason := n.networkBoot.stuck(); cause != api.CauseNoScript || !strings.Contains(reason, diagnosis) {
			t.Errorf("from %s: the cause is %q: %s", client, cause, reason)
		}
		if event := n.networkBoot.followProblem(); (event.Message == diagnosis) != (client == own) {
			t.Errorf("from %s: the event is %+v", client, event)
		}
		c.ObserveTFTP(tftp.Transfer{Client: own, Outcome: tftp.Done})
		if _, reason := n.networkBoot.stuck(); strings.Contains(reason, diagnosis) {
			t.Errorf("after a complete transfer: %s", reason)
		}
	}
}
