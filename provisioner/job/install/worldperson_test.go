package install

import (
	"cmp"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file has the machines without a BMC, and the person who switches them on.

// placeOf returns what leads from a node to a machine: the address of its BMC, or else its file.
func placeOf(n inventory.Node) string { return cmp.Or(n.BMC.Address, n.File) }

// withoutBMC returns a node of nodeOf without its BMC. Its MAC identifies it.
func withoutBMC(n inventory.Node, number int) inventory.Node {
	n.BMC.Address, n.File, n.MACs = "", n.ID()+".yaml", []string{macOf(number)}
	return n
}

// askPerson judges that a run asks for a machine, and lets the person go there, soon, late or never. The
// caller has the lock.
func (w *world) askPerson(m *machine, e store.Event) {
	w.count("a person is asked")
	if !m.manual {
		w.breach("a person is asked for %s, which has a BMC", m.name)
	}
	m.launched, m.hadScript = true, false
	if truth := w.truths[e.Cluster+" "+e.Run]; truth != nil && truth.current != nil {
		w.judgeAsking(m, truth.current)
	}
	walk := time.Duration(m.rng.IntN(120)) * time.Second
	if !w.person || !w.calm && w.chance(m, 0.1) {
		return
	}
	cycle := m.cycle
	go func() {
		if clock.Sleep(w.ctx, walk) != nil {
			return
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if m.cycle == cycle && m.launched && m.talos != configuredNow { // the person looks at the screen first
			w.pressButton(m)
		}
	}()
}

// pressButton lets a machine boot from the network, whether it is on or off. The caller has the lock.
func (w *world) pressButton(m *machine) {
	w.powerDown(m)
	m.on, m.onSince = true, time.Now()
	go w.boot(m, m.cycle, true)
}

// judgeAsking judges that an order is ready to serve a machine without a BMC (I2, I14).
func (w *world) judgeAsking(m *machine, o *order) {
	n := w.fileOf(m, o)
	c := circumstances{order: o, node: n, role: w.roleShows(m, o, n)}
	w.allow(&c, m)
	m.stopped = c
	for i := range m.permissions {
		m.permissions[i].begun = m.permissions[i].begun || c.named
	}
	switch shows := w.installedShows(m, o, n); {
	case o.automatic && !slices.ContainsFunc(w.log, func(e entry) bool { return e.m == m && e.what == didServe }):
		w.blame(m, "I14: an automatic run waits for it")
	case m.configured && !c.named && shows != "":
		w.blame(m, "I2, I14: nobody has named it, and a run waits for it, although %s", shows)
	}
}

// judgeManualScript judges that a machine without a BMC gets an install script (I3).
func (w *world) judgeManualScript(m *machine) {
	w.count("a script without a BMC")
	if m.hadScript {
		w.breach("I3: %s has got its script twice, and a person was asked once\n%s", m.name, w.history(m))
	}
}
