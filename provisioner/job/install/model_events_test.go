package install

import (
	"net/netip"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// something lets a random event happen.
func (m *model) something() {
	n := m.nodes[m.rng.IntN(len(m.nodes))]
	of := m.w.behind(placeOf(n))
	switch m.rng.IntN(14) {
	case 0, 1:
		m.hold(n)
	case 2:
		m.release(n)
	case 3:
		m.changeInventory(n)
	case 4:
		m.askAsStranger()
	case 5:
		if m.w.mayHide(of) {
			m.w.reboot(of, true)
		}
	case 6:
		m.squat(of)
	case 7:
		m.c.SetLimits(m.power, m.budgets)
	case 8, 9, 10:
		m.edit()
	case 11:
		m.startSome()
	case 12:
		m.configureByHand(n)
	case 13:
		facts, source := m.w.shows(of)
		m.c.ObserveLease(dhcp.Lease{MAC: facts.MACs[0], IP: source, Class: dhcp.ClassPlain})
	}
}

func (m *model) hold(n inventory.Node) {
	m.mu.Lock()
	state := m.state
	m.mu.Unlock()
	of := m.w.behind(placeOf(n))
	if state == nil || machines.Hold(state, n, store.Hold{Reason: "a look at its fans", By: "me", Since: time.Now()}) != nil {
		return
	}
	m.held[of] = true
	m.w.noteAbout(didHold, of)
}

func (m *model) release(n inventory.Node) {
	m.mu.Lock()
	state := m.state
	m.mu.Unlock()
	of := m.w.behind(placeOf(n))
	if state == nil || !m.held[of] {
		return
	}
	m.w.noteAbout(didRelease, of)
	released, err := machines.Release(state, n)
	if err == nil {
		delete(m.held, of)
	}
	if err == nil && !released {
		m.t.Errorf("I11: nobody holds %s, which was held as %s\n%s", n.ID(), of.name, m.w.history(of))
	}
}

// changeInventory replaces the inventory. One node is changed or missing.
func (m *model) changeInventory(n inventory.Node) {
	next := slices.Clone(m.nodes)
	i := slices.IndexFunc(next, func(o inventory.Node) bool { return o.ID() == n.ID() })
	switch m.rng.IntN(3) {
	case 0:
		next = slices.Delete(next, i, i+1)
	case 1:
		next[i].Labels = map[string]string{"rack": "r3"}
	case 2:
		next[i].KernelArgs += " console=ttyS0"
	}
	m.c.SetInventory(Inventory{Nodes: next})
	if clock.Sleep(m.context(), time.Duration(m.rng.IntN(60))*time.Second) == nil {
		m.c.SetInventory(Inventory{Nodes: m.nodes})
	}
}

// askAsStranger asks for a script as an unknown machine, or as one that shares the serial of a
// chassis.
func (m *model) askAsStranger() {
	facts := identity.Facts{Serial: []string{"CHASSIS", "X"}[m.rng.IntN(2)], UUID: "11111111-2222-4333-8444-555555555555", MACs: []string{"02:00:00:00:00:09"}}
	answer := m.c.Direct(m.w.ctx, httpboot.Request{Facts: facts, Arch: "amd64", Platform: "efi", Source: netip.MustParseAddr("10.0.1.200")})
	if answer.Kind == httpboot.Install {
		m.w.mu.Lock()
		m.w.breach("I3: a stranger with %+v was served the install of %s", facts, answer.Node)
		m.w.mu.Unlock()
	}
}

// squat lets an unknown machine in maintenance use a node's address for some time.
func (m *model) squat(of *machine) {
	if !m.w.mayHide(of) {
		return
	}
	stranger := &machine{facts: identity.Facts{Serial: "X", UUID: "11111111-2222-4333-8444-555555555555"}, talos: inMaintenance, ready: true, on: true}
	m.w.mu.Lock()
	address := of.address // the machine may have another one before the stranger leaves
	m.w.squatters[address] = stranger
	of.squatted = true
	m.w.mu.Unlock()
	stay := time.Duration(1+m.rng.IntN(15)) * time.Minute
	go func() {
		_ = clock.Sleep(m.w.ctx, stay)
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		if m.w.squatters[address] == stranger {
			delete(m.w.squatters, address)
		}
	}()
}
