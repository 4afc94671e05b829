package cli_test

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/pdu"
	"github.com/talos-provision/provision/e2e/support/userdocs"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	community  = "c0mmunity-of-the-test"
	powerGuide = "docs/without-a-bmc.md"
)

// fromPowerGuide returns the block of the guide that has a text, with the test's values in place of the guide's.
func fromPowerGuide(t *testing.T, has string, pairs ...string) string {
	t.Helper()
	for _, s := range userdocs.Snippets(t, "../..", powerGuide) {
		if s.Inline || !strings.Contains(s.Text, has) {
			continue
		}
		for pair := range slices.Chunk(pairs, 2) {
			if !strings.Contains(s.Text, pair[0]) { // the test would then reach an address of the guide
				t.Fatalf("the guide's block with %q lacks %q", has, pair[0])
			}
		}
		return strings.NewReplacer(pairs...).Replace(s.Text) + "\n"
	}
	t.Fatalf("the guide has no block with %q", has)
	return ""
}

// pduRack is a fleet behind a PDU, which Debian's snmpset switches as the guide says. Node N names outlet N.
type pduRack struct {
	*fleet.Fleet
	t   *testing.T
	pdu *pdu.PDU
}

// newPDURack plugs the machines, from 0, into the outlets in this order.
func newPDURack(t *testing.T, config fleet.Config, cabling ...int) pduRack {
	t.Helper()
	needs.Program(t, "snmpset")
	config.Adjust = func(m *fleet.Machine) { m.NoBMC, m.NetworkFirst = true, true }
	f := startFleet(t, config)
	outlets := make([]pdu.Outlet, 0, len(cabling))
	for _, i := range cabling {
		m := f.Machines()[i]
		outlets = append(outlets, pdu.Outlet{On: m.Powered(), Feed: m.Feed})
	}
	unit, err := pdu.Start(community, outlets...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(unit.Close)
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "snmp.conf"), fromPowerGuide(t, "defCommunity", "YOUR-COMMUNITY", community))
	driver := fromPowerGuide(t, "name: apc", `10\.99\.0\.[0-9]{1,3}`, `127\.0\.0\.1:[0-9]+`, "/etc/provision/snmp", dir+", SNMP_PERSISTENT_DIR: "+t.TempDir())
	edit(t, f, "provision.yaml", "\ntalos:\n", "\n"+driver+"  offTime: 10ms\ntalos:\n")
	for i, m := range f.Machines() {
		node := fromPowerGuide(t, "driver: apc", "0c:c4:7a:00:00:01", m.Hardware.MACs[0], "10.99.0.5", `"`+unit.Address()+`"`, "outlet: 1", fmt.Sprint("outlet: ", i+1))
		powerNode(t, f, m, node)
	}
	return pduRack{f, t, unit}
}

// powerNode replaces the lines mac and bmc of a node's file.
func powerNode(t *testing.T, f *fleet.Fleet, m *fleet.Machine, text string) {
	t.Helper()
	file := "nodes/" + m.Cluster + "/" + m.Name + ".yaml"
	edit(t, f, file, "mac: "+m.Hardware.MACs[0]+"\n", "")
	edit(t, f, file, "bmc: null\n", text)
}

// do runs a command line, and checks that the community stays secret (I9).
func (r pduRack) do(typed, line string) result {
	r.t.Helper()
	args := append(strings.Fields(line), "--config", r.ConfigFile(), "--log-level", "debug")
	got := provisionAt(r.t, strings.NewReader(typed), typed != "", args...)
	if strings.Contains(fmt.Sprint(got), community) {
		r.t.Errorf("%s prints the community", line)
	}
	return got
}

// cuts counts how often a machine has lost its power.
func cuts(m *fleet.Machine) int {
	return len(slices.DeleteFunc(m.Harms(), func(h fleet.Harm) bool { return h.Wipe != "" }))
}

func prodOf(controlPlanes, workers int) fleet.Config {
	return fleet.Config{MachineConfigs: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: controlPlanes, Workers: workers}}}
}

func TestARackBehindAPDUGoesFromOffToReady(t *testing.T) {
	t.Parallel()
	r := newPDURack(t, prodOf(3, 1), 0, 1, 2, 3)
	r.do("", "bmc power status --cluster prod").isShown(t, powerGuide, "provision bmc power status --cluster k8s-prod", "10.99.0.5", r.pdu.Address())
	r.do("", "plan --cluster prod").says(t, exitDone, "POWER DRIVER")
	r.do("", "install --cluster prod").says(t, exitRefused, "--yes")
	r.do("", "install --cluster prod --yes").isShown(t, powerGuide, "provision install --cluster k8s-prod")
	seen, err := fleet.ReadStatus(strings.NewReader(r.do("", "status -o json").out))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range r.Machines() {
		if seen["prod/"+m.Name].State != "Ready" || m.Runs() != fleet.ConfiguredTalos || cuts(m) > 0 {
			t.Errorf("%s is %s, and runs %q after %v", m.Name, seen["prod/"+m.Name].State, m.Runs(), m.Harms())
		}
	}

	// The outlets are proven, so a script may rescue a node, unless it is on hold.
	worker := r.Machines()[3]
	r.do("", "hold node-04 --cluster prod --reason test").says(t, exitDone)
	r.do("", "bmc power cycle --node node-04 --yes").says(t, exitRefused)
	r.do("", "release node-04 --cluster prod").says(t, exitDone)
	r.do("", "bmc power cycle --node node-04 --yes --graceful 1m").says(t, exitFailed)
	r.do("", "bmc power cycle --node node-04 --yes").says(t, exitDone)
	if cuts(worker) != 1 || !worker.Powered() {
		t.Errorf("it has had %v, and is on: %t", worker.Harms(), worker.Powered())
	}
	if state, err := os.ReadFile(filepath.Join(filepath.Dir(r.ConfigFile()), "state", "state.db")); err != nil || bytes.Contains(state, []byte(community)) {
		t.Errorf("the state has the community, or: %v", err)
	}
}

func TestWithSwappedOutletsNoRunningNodeLosesPower(t *testing.T) {
	t.Parallel()
	r := newPDURack(t, prodOf(1, 1), 1, 0)
	running, spare := r.Machines()[0], r.Machines()[1]

	// The inventory is right while node-01 is installed, and then two lines are swapped.
	edit(t, r.Fleet, "nodes/prod/node-01.yaml", "outlet: 1", "outlet: 2")
	edit(t, r.Fleet, "nodes/prod/node-02.yaml", "outlet: 2", "outlet: 1")
	r.do("", "install --cluster prod --node node-01 --yes").says(t, exitDone)
	edit(t, r.Fleet, "nodes/prod/node-01.yaml", "outlet: 2", "outlet: 1")
	edit(t, r.Fleet, "nodes/prod/node-02.yaml", "outlet: 1", "outlet: 2")

	r.do("", "bmc power cycle --cluster prod --yes").says(t, exitRefused)
	r.do("", "bmc power off --node node-02 --yes").says(t, exitRefused)
	r.do("no\n", "bmc power off --node node-02").says(t, exitRefused, "prod/node-01", "CONTROL PLANE")
	r.do("no\n", "bmc power off --node node-01").says(t, exitRefused, "UNPROVEN")
	r.do("", "hold node-01 --cluster prod --reason dimm").says(t, exitDone)
	refused := r.do("yes\n", "bmc power off --node node-02")
	refused.says(t, exitRefused, "dimm")
	r.do("", "bmc power on --node node-02 --yes").says(t, exitRefused, "dimm")
	r.do("", printedCommand.FindStringSubmatch(refused.out + refused.err)[1]).says(t, exitDone)
	p := startCommand(t, "--config", r.ConfigFile(), "--cluster", "prod", "--yes", "-o", "json")
	for e := range p.events {
		if e.NeedsPerson {
			spare.BootByHand()
		}
	}
	if status := p.end(); status != exitDone || running.Runs() != fleet.ConfiguredTalos || cuts(running) > 0 || !r.pdu.IsOn(2) {
		t.Errorf("the run ended with %d, and node-01 runs %q after %v", status, running.Runs(), running.Harms())
	}
}

func TestSwappedOutletsAreHeldAndThePrintedCommandsFinishTheRack(t *testing.T) {
	t.Parallel()
	r := newPDURack(t, fleet.Config{Nodes: 2}, 1, 0)
	edit(t, r.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	p := startCommand(t, "--config", r.ConfigFile(), "--cluster", "demo", "--node", "node-01", "--yes", "-o", "json")
	var release []string
	for e := range p.events {
		if found := printedCommand.FindStringSubmatch(e.Hint); found != nil {
			release = strings.Split(found[1], " && provision ")
		}
	}
	if status := p.end(); status == exitDone || len(release) != 2 {
		t.Fatalf("the run ended with %d, and printed %q", status, release)
	}
	edit(t, r.Fleet, "nodes/demo/node-01.yaml", "outlet: 1", "outlet: 2")
	edit(t, r.Fleet, "nodes/demo/node-02.yaml", "outlet: 2", "outlet: 1")
	for _, line := range release {
		provision(t, append(strings.Fields(line), "--config", r.ConfigFile())...).says(t, exitDone)
	}

	// The outlet of node-02 has stayed on, and its machine has given up.
	r.Machines()[1].Feed(false)
	p = startCommand(t, "--config", r.ConfigFile(), "--cluster", "demo", "--yes", "-o", "json")
	asked := 0
	for e := range p.events {
		if found := printedCommand.FindStringSubmatch(e.Message); e.NeedsPerson && found != nil {
			r.do("yes\n", found[1]).says(t, exitDone)
			asked++
		}
	}
	if status := p.end(); status != exitDone || asked != 1 {
		t.Errorf("the run ended with %d, and asked %d times", status, asked)
	}
}

func TestWakeOnLANStartsAMachineAndCannotStopIt(t *testing.T) {
	t.Parallel()
	needs.Program(t, "wakeonlan")
	f := startFleet(t, fleet.Config{Nodes: 1, Adjust: noBMC})
	m := f.Machines()[0]
	card, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() { _ = card.Close(); <-done })
	go func() { // a magic packet is six bytes of ones, and sixteen times the MAC
		defer close(done)
		mac, _ := net.ParseMAC(m.Hardware.MACs[0])
		packet := make([]byte, 1500)
		if n, err := card.Read(packet); err == nil && bytes.Contains(packet[:n], append(bytes.Repeat([]byte{0xff}, 6), bytes.Repeat(mac, 16)...)) {
			m.Feed(true)
		}
	}()
	_, port, _ := net.SplitHostPort(card.LocalAddr().String())
	edit(t, f, "provision.yaml", "\ntalos:\n", "\n"+fromPowerGuide(t, "name: wol", "10.20.0.255", "127.0.0.1, -p, "+port)+"talos:\n")
	powerNode(t, f, m, fromPowerGuide(t, "driver: wol", "0c:c4:7a:00:00:02", m.Hardware.MACs[0]))

	r := pduRack{Fleet: f, t: t}
	r.do("", "bmc power status --node node-01").says(t, exitDone, "Unknown")
	r.do("", "install --cluster demo --yes").says(t, exitDone)
	r.do("yes\n", "bmc power off --node node-01").says(t, exitRefused)
	if up := f.Oracle().Machines[0].Up; up != "maintenance" {
		t.Errorf("it is %q", up)
	}
}

func TestADaemonReportsItsProofsAndRejectsADriverThatItLacks(t *testing.T) {
	t.Parallel()
	r := newPDURack(t, fleet.Config{Nodes: 2}, 0, 1)
	r.do("", "install --cluster demo --node node-01 --yes").says(t, exitDone)
	startDaemon(t, r.Fleet)
	r.do("", "inventory show node-01").says(t, exitDone, "power.parameters.outlet")
	r.do("", "describe node-01").says(t, exitDone, "apc outlet=1")
	r.do("", "bmc power off --cluster demo --yes").says(t, exitRefused)
	if r.pdu.IsOn(1) {
		t.Error("the proven outlet was not cut")
	}
	edit(t, r.Fleet, "nodes/demo/node-02.yaml", "driver: apc", "driver: other")
	r.do("", "inventory validate").says(t, exitUsage, "node-02.yaml", "power.driver")
	r.do("", "reload").says(t, exitFailed, "power.driver")
}

// newDrivenSite has one running node, whose power driver has some commands. DIR in them is the directory of the site.
func newDrivenSite(t *testing.T, commands string) pduRack {
	t.Helper()
	config := prodOf(1, 0)
	config.Adjust = noBMC
	f := newUpgradeSite(t, config).Fleet
	edit(t, f, "provision.yaml", "\ntalos:\n", "\npowerDrivers:\n- {name: plug, "+strings.ReplaceAll(commands, "DIR", folderOf(f))+"}\ntalos:\n")
	edit(t, f, "nodes/prod/node-01.yaml", "bmc: null\n", "bmc: null\npower: {driver: plug}\n")
	return pduRack{Fleet: f, t: t}
}

func TestARunningNodeWithoutAnOffCommandIsShutDownThroughTalos(t *testing.T) {
	t.Parallel()
	r := newDrivenSite(t, "on: [touch, DIR/on]")
	refused := r.do("", "bmc power cycle --node node-01 --yes")
	refused.says(t, exitRefused)
	r.do("yes\n", printedCommand.FindStringSubmatch(refused.out + refused.err)[1]).says(t, exitDone)
	if seen := (talos.Prober{}).Probe(t.Context(), r.Machines()[0].IP.String()); seen.State != talos.Unreachable {
		t.Errorf("it is %s", seen.State)
	}
}

func TestI21PowerIsNotOffWhileTalosResponds(t *testing.T) {
	t.Parallel()
	r := newDrivenSite(t, "on: [mv, DIR/off, DIR/on], off: [touch, DIR/off], status: [sh, -c, 'test -e DIR/off && echo off || echo on']")
	r.do("yes\n", "bmc power off --node node-01").says(t, exitFailed, r.Machines()[0].IP.String())
	if _, err := os.Stat(filepath.Join(folderOf(r.Fleet), "on")); err != nil {
		t.Errorf("the outlet stays off, although it may feed another machine: %v", err)
	}
}

func TestI6APowerCycleOutlastsItsTerminal(t *testing.T) {
	t.Parallel()
	r := newPDURack(t, fleet.Config{Nodes: 1}, 0)
	edit(t, r.Fleet, "provision.yaml", "off: [snmpset,", `off: [sh, -c, 'snmpset "$@" && kill -HUP $PPID', sh,`)
	r.do("", "install --cluster demo --yes").says(t, exitDone)
	bootedSite{t, folderOf(r.Fleet)}.apart(nil, "bmc", "power", "cycle", "--node", "node-01", "--yes").says(t, exitDone)
	if m := r.Machines()[0]; cuts(m) != 1 || !m.Powered() {
		t.Errorf("it has had %v, and is on: %t", m.Harms(), m.Powered())
	}
}
