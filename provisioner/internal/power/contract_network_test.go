package power_test

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/ipmisim/embedded"
	"github.com/talos-provision/provision/provisioner/internal/power"
)

// Each rule is checked once for each fault at each of its datagrams. Time is simulated, so the timeouts
// are the default ones. Redfish leaves these faults to TCP.
func TestIPMIKeepsTheContractWhicheverDatagramIsDisturbed(t *testing.T) {
	all := maps.Clone(honesty)
	maps.Copy(all, contract)
	for name, check := range all {
		run := func(fault string, network ipmisim.Network) {
			t.Run(name+"/"+fault, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { embeddedIPMI(network).keeps(t, check) })
			})
		}
		datagrams := 0
		run("intact", ipmisim.Network{Requests: func(d []byte, _ [][]byte) [][]byte { datagrams++; return [][]byte{d} }})
		run("all duplicated", ipmisim.Network{Requests: ipmisim.Duplicate, Responses: ipmisim.Duplicate})
		for n := range datagrams {
			for kind, fault := range map[string]ipmisim.Fault{
				"duplicated": ipmisim.Only(n, ipmisim.Duplicate), "lost": ipmisim.Only(n, ipmisim.Lose), "overtaken": ipmisim.Overtake(n),
			} {
				run(fmt.Sprintf("request %d %s", n, kind), ipmisim.Network{Requests: fault})
				run(fmt.Sprintf("response %d %s", n, kind), ipmisim.Network{Responses: fault})
			}
		}
	}
}

func embeddedIPMI(network ipmisim.Network) driver {
	return driver{open: func(t *testing.T, m *redfishtest.NullMachine, permit func() error) power.Client {
		b := &embedded.BMC{Config: board(t, m)}
		b.Start(t)
		return dial(t, network.Over(b.Dial), embedded.URL, permit)
	}}
}
