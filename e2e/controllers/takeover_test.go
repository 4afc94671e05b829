package controllers_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/firmware"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/stopwatch"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// takeoverLimit is how soon the other controller must lead after the leader is gone.
const takeoverLimit = 15 * time.Second

// moment is a point in a run at which something happens to the leader.
type moment struct {
	name string
	at   func(store.Event) bool
	// stage pauses the machine after this moment. By default it stays in its self-test.
	stage func(*fleet.Machine) (resume func())
	// cutShort means that the boot cannot continue without the boot services and needs another
	// power-on.
	cutShort bool
}

// pause keeps the machine that is installed from coming up until resume is called.
func (m moment) pause(l *lab) (resume func()) {
	if m.stage != nil {
		return m.stage(l.fleet.Machines()[0])
	}
	return l.fleet.Machines()[0].PausePOST()
}

// powerOns returns how often the machine may be switched on.
func (m moment) powerOns() int {
	if m.cutShort {
		return 2
	}
	return 1
}

// moments returns the points that every test of this package uses, or all points in long tests.
func moments() []moment {
	some := []moment{
		{name: "while off", at: reaches("Armed", "powered off")},
		{name: "after power-on", at: reaches("PowerCycled", "")},
		{name: "when the kernel was loaded", at: reaches("Booting", "kernel and initramfs were downloaded"), stage: (*fleet.Machine).PauseKernel},
	}
	if long() {
		some = append(some,
			moment{name: "when armed", at: reaches("Armed", "")},
			moment{name: "while powering on", at: reaches("Armed", "powering on")},
			moment{name: "when up", at: reaches("Maintenance", ""), stage: func(*fleet.Machine) func() { return func() {} }},
		)
	}
	return some
}

// machine returns a fleet with one machine to install. There is also
// one that must not be installed, and one that is in no inventory and boots from the network again
// and again.
func (m moment) machine() fleet.Config {
	wrong := [][]fleet.Fault{nil, {fleet.NotInPlan}, {fleet.Stranger}}
	config := fleet.Config{
		Nodes: len(wrong), PowerLag: 300 * time.Millisecond, POST: time.Second,
		Adjust: func(machine *fleet.Machine) {
			machine.Wrong, wrong = wrong[0], wrong[1:]
			if m.cutShort {
				machine.HTTPRate = 100_000 // loading its images takes five seconds
			}
		},
	}
	if m.cutShort {
		config.BootTimeout = 15 * time.Second
	}
	return config
}

// I8: wherever the leader is killed, the other controller continues, and the machine is not
// power-cycled again.
func TestI8AnotherControllerGoesOnAfterTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	kills := append(some(moments(), 3), moment{name: "while powering off", at: reaches("Armed", "powering off")})
	if long() {
		kills = append(kills, moment{name: "while it loads its kernel", at: reaches("Booting", "its install script was served"), stage: (*fleet.Machine).PauseKernel, cutShort: true})
	}
	for _, m := range kills {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, m.machine())
			leader, standby := l.pair()
			resume := m.pause(l)
			run := leader.run(api.RunRequest{Cluster: "demo"})
			l.state.await(m.name, m.at)
			leader.kill()
			l.awaitTakeover(standby)
			resume()
			l.state.awaitFinished(run)
			l.well(m.powerOns())
			l.knowsLeases()
		})
	}
}

// awaitTakeover returns when a controller serves the site. It must do so in time.
func (l *lab) awaitTakeover(next *controller) {
	l.t.Helper()
	elapsed := stopwatch.Start(l.t)
	next.awaitLead()
	took := elapsed()
	l.t.Logf("%s leads after %v", next.name, took.Round(10*time.Millisecond))
	if took > takeoverLimit {
		l.t.Errorf("%s leads after %v, want at most %v", next.name, took, takeoverLimit)
	}
	if !l.state.leads(next, "") {
		l.t.Errorf("%s is ready, and the state has another leader", next.name)
	}
}

// knowsLeases checks that the leading controller gives every machine the address that it has, and
// gives this address to nobody else, whichever controller assigned it.
func (l *lab) knowsLeases() {
	l.t.Helper()
	held := map[netip.Addr]string{}
	for _, m := range l.fleet.Oracle().Machines {
		if m.InPlan && len(m.Leases) != 1 {
			l.t.Errorf("%s was leased %v, want the same address each time", m.ID(), m.Leases)
		}
		for _, ip := range m.Leases {
			held[ip] = m.ID()
		}
	}
	if fresh := l.lease("0c:c4:7b:00:00:01"); held[fresh] != "" {
		l.t.Errorf("a new machine was leased %s of %s", fresh, held[fresh])
	}
	for _, m := range l.fleet.Machines() {
		if ip := l.lease(m.Hardware.MACs[0]); m.Install && !m.Has(fleet.Stranger) && held[ip] != m.Cluster+"/"+m.Name {
			l.t.Errorf("%s was leased %s now", m.Name, ip)
		}
	}
}

// lease requests an address as a machine's firmware does, through its own relay.
func (l *lab) lease(mac string) netip.Addr {
	l.t.Helper()
	relay, err := firmware.NewRelay(netip.AddrPortFrom(l.address(otherRelay), relayPort), netip.AddrPortFrom(l.address(fanOut), dhcpPort))
	if err != nil {
		l.t.Fatal(err)
	}
	defer func() { _ = relay.Close() }()
	machine := firmware.Machine{MAC: mac, TimeScale: patientFirmware, Faults: firmware.Faults{StopAfterLease: true}}
	outcome, err := machine.NetworkBoot(l.t.Context(), relay)
	if !outcome.Leased.IsValid() {
		l.t.Fatalf("%s got no address: %v, %v", mac, err, outcome.Steps)
	}
	return outcome.Leased
}
