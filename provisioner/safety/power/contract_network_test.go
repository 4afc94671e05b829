package power_test

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/support/ipmitest"
	"github.com/talos-provision/provision/e2e/support/ipmitest/embedded"
	"github.com/talos-provision/provision/provisioner/safety/power"
)

// Each rule is checked once for each fault at each of its datagrams. Time is simulated, so the timeouts
// are the default ones. Redfish leaves these faults to TCP.
func TestIPMIKeepsTheContractWhicheverDatagramIsDisturbed(t *testing.T) {
	all := maps.Clone(honesty)
	maps.Copy(all, contract)
	for name, check := range all {
		run := func(fault string, network ipmitest.Network) {
			t.Run(name+"/"+fault, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { embeddedIPMI(network).keeps(t, check) })
			})
		}
		datagrams := 0
		run("intact", ipmitest.Network{Requests: func(d []byte, _ [][]byte) [][]byte { datagrams++; return [][]byte{d} }})
		run("all duplicated", ipmitest.Network{Requests: ipmitest.Duplicate, Responses: ipmitest.Duplicate})
		for n := range datagrams {
			for kind, fault := range map[string]ipmitest.Fault{
				"duplicated": ipmitest.Only(n, ipmitest.Duplicate), "lost": ipmitest.Only(n, ipmitest.Lose), "overtaken": ipmitest.Overtake(n),
			} {
				run(fmt.Sprintf("request %d %s", n, kind), ipmitest.Network{Requests: fault})
				run(fmt.Sprintf("response %d %s", n, kind), ipmitest.Network{Responses: fault})
			}
		}
	}
}

func embeddedIPMI(network ipmitest.Network) driver {
	return driver{open: func(t *testing.T, m *redfishtest.NullMachine, permit func() error) power.Client {
		b := &embedded.BMC{Config: board(t, m)}
		b.Start(t)
		return dial(t, network.Over(b.Dial), embedded.URL, permit)
	}}
}
