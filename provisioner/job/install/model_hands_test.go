package install

import (
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file has what people do to machines, and what the program can know about it.

// mayHide reports whether a machine may become silent. If no run has found a configured machine
// yet, nobody knows about it while it does not answer.
func (w *world) mayHide(m *machine) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.frozen != configuredByOthers || m.found
}

// aTwin is why a machine is frozen whose BMC reports the board of another one. A run reports this
// only while both are in its cluster. Therefore their files may be renamed, but not moved.
const aTwin = "a twin"

func (m *model) isTwin(n inventory.Node) bool { return m.w.behind(placeOf(n)).frozen == aTwin }

// configuredByOthers is why a machine is frozen that runs a config of another person.
const configuredByOthers = "configured"

// noteFound notes which configured machines a run over these nodes has found. From now on the
// program knows about them, also when they are silent.
func (w *world) noteFound(nodes []inventory.Node, began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range nodes {
		if m := w.behind(placeOf(n)); m.frozen == configuredByOthers && m.since.Before(began) && !m.identified.Before(began) && !m.shown.Before(began) {
			m.found = true
			w.note(entry{what: didEdit, m: m, run: "found by a run"})
		}
	}
}

// configureByHand lets a person give a config to a machine that a run has brought up, and that is
// at its address of the inventory.
func (m *model) configureByHand(n inventory.Node) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	of := m.w.behind(placeOf(n))
	if n.IP != "" && n.IP != of.address || of.frozen != "" || of.talos != inMaintenance || !of.ready || of.ended.Before(of.upSince) || !m.w.itself(of) {
		return
	}
	of.configured, of.talos, of.frozen, of.since = true, configuredNow, configuredByOthers, time.Now()
	of.found, m.w.stirred = false, time.Now()
	of.generation++
	m.w.note(entry{what: didEdit, m: of, run: "a config by hand"})
	m.good = slices.DeleteFunc(m.good, func(o *machine) bool { return o == of })
}

// anotherBoard is the log entry for a replaced mainboard.
const anotherBoard = "another board"

// replaceBoard sometimes lets a person replace the mainboard of a machine. Its disks, its BMC
// address and its power cycles stay the same.
func (m *model) replaceBoard() {
	of := m.w.machines[m.rng.IntN(len(m.w.machines))]
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if m.rng.IntN(4) > 0 || of.manual || of.frozen != "" && !of.found || of.facts.BoardSerial != of.reports.BoardSerial {
		return
	}
	number := 100 + m.number()
	of.facts.BoardSerial, of.facts.UUID = fmt.Sprintf("B-new-%d", number), fmt.Sprintf("7a1e0000-0000-4000-8000-%012d", number)
	of.facts.MACs = []string{macOf(number)}
	of.reports, of.edited, of.leased = of.facts, true, false
	m.w.powerDown(of)
	// If a person switches an armed machine on, it boots as if its controller had done it. The
	// controller continues from there.
	of.launched = of.launched || of.armed
	m.w.powerUp(of)
	m.w.note(entry{what: didEdit, m: of, run: anotherBoard})
}

// installEarlier stores what an earlier run would have stored about the machines that it installed.
func (m *model) installEarlier() {
	state, err := store.Open(m.path)
	if err != nil {
		m.t.Fatal(err)
	}
	for i, n := range m.nodes {
		of := m.w.machines[i]
		if !of.configured || !of.found {
			continue
		}
		when, id := time.Now().Add(-24*time.Hour), fmt.Sprintf("machine-%d", i)
		err := state.Record(
			store.Node{Cluster: n.Cluster, Name: n.Name, Machine: id, Run: "earlier", State: string(lifecycle.Ready), Since: when, LastPowerOn: when, Facts: of.reports, ConfiguredBy: "earlier", Address: of.address},
			store.Event{Time: when, Run: "earlier", Cluster: n.Cluster, Node: n.Name, State: string(lifecycle.Ready)},
			store.Machine{ID: id, Cluster: n.Cluster, Node: n.Name, BMC: n.BMC.Key(), Facts: of.reports, ConfiguredBy: "earlier", Seen: when, LastPowerOn: when},
		)
		if err != nil {
			m.t.Fatal(err)
		}
	}
	if err := state.Close(); err != nil {
		m.t.Fatal(err)
	}
}

// nameForReinstall sometimes names an installed machine with --reinstall. From now on it may be
// touched.
func (m *model) nameForReinstall(o *order, r Request) {
	for _, n := range r.Selected {
		m.w.mu.Lock()
		of := m.w.behind(placeOf(n))
		installed := of.configured && of.frozen != ""
		m.w.mu.Unlock()
		if m.oneIn(20) && installed {
			r.Reinstall[n.ID()] = true
			m.name(o, n)
		}
	}
}
