package fleet

import (
	"net/netip"
	"time"
)

// Truth is the real state of one machine, recorded by the machine itself.
type Truth struct {
	Cluster string `json:"cluster"`
	Name    string `json:"node"`
	// Vendor is the name of its BMC's profile. Chassis is the number of its chassis, from 1.
	Vendor  string `json:"vendor"`
	Chassis int    `json:"chassis"`
	// Listed means that the inventory contains the machine, and InPlan that it is marked install:
	// true there.
	Listed bool `json:"listed"`
	InPlan bool `json:"inPlan"`
	// Faults are the machine's faults.
	Faults   []Fault     `json:"faults,omitempty"`
	Expected Expectation `json:"expected,omitzero"`

	// PowerOns and PowerOffs count how often its BMC really switched it. Scripts counts the install
	// scripts that it received, Kernels the complete kernels, and Configs the machine configs that
	// it accepted.
	PowerOns  int `json:"powerOns"`
	PowerOffs int `json:"powerOffs"`
	Scripts   int `json:"scripts"`
	Kernels   int `json:"kernels"`
	Configs   int `json:"configs"`
	// DiskReturns are those of PowerOns that had no override, and followed a network boot that may have halted.
	DiskReturns int `json:"diskReturns,omitempty"`
	// Installed is when it first accepted a machine config or ran a Talos that has one. After is
	// what its BMC and the boot services did to it afterwards.
	Installed time.Time `json:"installed,omitzero"`
	After     Deeds     `json:"after,omitzero"`
	// Leases are the addresses that it got by DHCP, without duplicates.
	Leases []netip.Addr `json:"leases,omitempty"`
	// Reached has the times of its latest boot.
	Reached Times `json:"reached,omitzero"`
	// Up is what its own system serves: "maintenance", "configured", or "" for nothing. Address is
	// where.
	Up      string `json:"up,omitempty"`
	Address string `json:"address,omitempty"`
	// Sessions are the open sessions on its BMC, by the time when each was opened.
	Sessions []time.Time `json:"sessions,omitempty"`
}

// Deeds counts what must not happen to an installed machine unless it is to be reinstalled.
type Deeds struct {
	PowerOffs int `json:"powerOffs,omitempty"`
	Armings   int `json:"armings,omitempty"` // boot overrides to anything but its disk
	Scripts   int `json:"scripts,omitempty"`
	Kernels   int `json:"kernels,omitempty"`
}

// Times are the steps of a machine's latest boot, by its own clock. A step that it did not reach is
// zero.
type Times struct {
	// PoweredOn is when its BMC switched it on. Lease is its first lease, which its firmware got,
	// and LastLease the latest, which iPXE got.
	PoweredOn time.Time `json:"poweredOn,omitzero"`
	Lease     time.Time `json:"lease,omitzero"`
	LastLease time.Time `json:"lastLease,omitzero"`
	// Script is when it had an install script, Kernel when it had the complete kernel, and Up when
	// its Talos API began to answer.
	Script time.Time `json:"script,omitzero"`
	Kernel time.Time `json:"kernel,omitzero"`
	Up     time.Time `json:"up,omitzero"`
}

// ID returns the machine's name in the controller: cluster/node.
func (t Truth) ID() string { return t.Cluster + "/" + t.Name }

// Expectation is the result that a correct controller reaches for a machine in its plan.
type Expectation struct {
	// State is Maintenance (or Ready), Failed or Held. For the latter two, Causes are the
	// acceptable classes of the cause.
	State  string   `json:"state"`
	Causes []string `json:"causes,omitempty"`
	// PowerOns is how often the machine may be switched on.
	PowerOns int `json:"powerOns"`
}

// Oracle has the real state of every machine of a fleet at one moment.
type Oracle struct {
	Seed uint64 `json:"seed"`
	// Attempts is the number of power cycles that provision.yaml allows for each node.
	Attempts int     `json:"attempts"`
	Machines []Truth `json:"machines"`
	// Since is when the last controller was started. The judge may set it. BMC sessions that were
	// opened earlier are then ignored, because a controller that was killed cannot close its own.
	Since time.Time `json:"since,omitzero"`
	// Reinstalled are the machines that a run named with --reinstall, as cluster/node. The judge
	// may set it.
	Reinstalled []string `json:"reinstalled,omitempty"`
}

// Oracle returns the current truth. To judge a controller, read the controller's states first: a
// node that it has confirmed stays up.
func (f *Fleet) Oracle() Oracle {
	o := Oracle{Seed: f.config.Seed, Attempts: f.config.Attempts, Machines: make([]Truth, 0, len(f.machines))}
	for _, m := range f.machines {
		o.Machines = append(o.Machines, m.truth())
	}
	return o
}

// Describe returns the truth of the fleet that Start would start, before anything happens. It is
// the same for the same configuration. Describe starts and writes nothing.
func Describe(config Config) (Oracle, error) {
	config, err := config.complete()
	if err != nil {
		return Oracle{}, err
	}
	f := &Fleet{config: config}
	f.makeMachines()
	return f.Oracle(), nil
}

func (m *Machine) truth() Truth {
	t := Truth{
		Cluster: m.Cluster, Name: m.Name, Vendor: m.profile.Name, Chassis: m.index/m.fleet.config.PerChassis + 1,
		Listed: m.listed(), InPlan: m.inPlan(), Faults: m.Wrong,
	}
	if t.InPlan {
		t.Expected = m.expected()
	}
	m.ledger.put(&t)
	if m.bmc != nil {
		t.Sessions = m.bmc.SessionsOpened()
	}
	return t
}

// expected returns the result that a correct controller reaches for the machine.
func (m *Machine) expected() Expectation {
	e := Expectation{State: stateMaintenance, PowerOns: m.fleet.config.Attempts}
	if m.fleet.config.MachineConfigs {
		e.State = stateReady
	}
	for _, f := range m.Wrong {
		k, known := kindOf(f)
		if !known || k.state == "" {
			continue
		}
		e.State, e.Causes = k.state, append(e.Causes, k.causes...)
		if !k.power {
			e.PowerOns = 0
		}
	}
	if m.mayBeBlamed() {
		e.Causes = append(e.Causes, "identity")
	}
	return e
}

// mayBeBlamed reports whether the controller may take a node that shows only its packets for a
// neighbour. Such a neighbour has the same chassis serial, boots from the network by itself, and
// its own serials are unknown. The controller then reports that it cannot distinguish the two.
func (m *Machine) mayBeBlamed() bool {
	if !m.Has(SilentPower) && !m.Has(IPXENever) {
		return false
	}
	per := m.fleet.config.PerChassis
	first := m.index / per * per
	for _, other := range m.fleet.machines[first:min(first+per, len(m.fleet.machines))] {
		if other != m && other.Has(NotInPlan) && other.Hardware.Serial == m.Hardware.Serial {
			return true
		}
	}
	return false
}
