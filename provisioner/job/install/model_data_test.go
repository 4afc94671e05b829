package install

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has what happens to data disks in a history, and judges each wipe of one by the plans that people have seen (I15, I16,
// I18). It reads neither the stored approval nor a record.

const (
	countDataWiped     = "a wipe of a data disk"
	countDataContinued = "a wipe of a data disk that a daemon continues"
	countDataChanged   = "a data disk that changes during a run that is to wipe it"
)

// shownDisk is a line of a plan that a person has asked for with --wipe-data-disks.
type shownDisk struct {
	by   *order
	of   *machine
	text string
	// installs is how often the machine had been installed by then.
	installs int
	wiped    bool
}

func (m *model) plugInDataDisks() {
	m.w.zeroesTake = 20 * time.Minute
	for _, of := range m.w.machines {
		for range m.dataRNG.IntN(3) {
			of.addDataDisk()
		}
	}
}

// withDataWipe sometimes adds --wipe-data-disks, also to requests in which it must have no effect.
func (m *model) withDataWipe(o *order, r Request) Request {
	o.dataWipe = []talos.WipeMethod{"", "", "", "", talos.WipeFast, talos.WipeZeroes}[m.dataRNG.IntN(6)]
	r.WipeDataDisks = o.dataWipe
	return r
}

// changeDataDisks may add, replace or fill a data disk of each machine.
func (m *model) changeDataDisks() {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	for _, of := range m.w.machines {
		switch draw := m.dataRNG.IntN(12); {
		case draw > 2:
			continue
		case draw == 0 || len(of.data) == 0:
			of.addDataDisk()
		case draw == 1:
			of.data = of.data[1:]
			of.addDataDisk()
		default:
			of.fill(of.data[0])
		}
		m.w.note(entry{what: didEdit, m: of, run: "other data disks"})
		for _, truth := range m.w.truths {
			if slices.ContainsFunc(truth.data, func(s *shownDisk) bool { return s.of == of && !s.wiped }) {
				m.w.count(countDataChanged)
			}
		}
	}
}

// reinstallWithData is two lives of a daemon that is asked to reinstall a worker with its data disks. In other requests, the flag
// seldom gets as far as the wipe.
func (m *model) reinstallWithData() {
	r := m.request("a")
	r.Selected = slices.DeleteFunc(r.Selected, func(n inventory.Node) bool { return m.w.meant(n).controlPlane })
	if !m.inherited || len(r.Selected) == 0 {
		return
	}
	m.mu.Lock()
	m.killAt, m.backupAt = 10+m.dataRNG.IntN(30), 10+m.dataRNG.IntN(20)
	m.mu.Unlock()
	m.c = m.open()
	o, n := m.newRun("a"), r.Selected[m.dataRNG.IntN(len(r.Selected))]
	o.volumes, o.dataWipe = []string{"archive", "ceph", "scratch"}, []talos.WipeMethod{talos.WipeFast, talos.WipeZeroes}[m.dataRNG.IntN(2)]
	o.outside, o.noDrain = true, true
	r.Selected, r.Reinstall[n.ID()], r.Daemon, r.AllAtOnce = []inventory.Node{n}, true, true, false
	r.WipeVolumes, r.WipeDataDisks, r.OutsideWindow, r.NoDrain = o.volumes, o.dataWipe, true, true
	if m.w.clusters["a"].configs {
		r.Until = api.UntilConfigured
	}
	m.name(o, n)
	m.startRun(o, r)
	m.endLife(2 + m.dataRNG.IntN(15))
	if m.changeDataDisks(); m.backup != nil && m.dataRNG.IntN(6) == 0 {
		m.replaceState(m.backup)
	}
	m.mu.Lock()
	m.killAt, m.backupAt = 0, 0
	m.mu.Unlock()
	m.c = m.open()
	m.continueRuns()
	m.endLife(60)
}

// endLife kills the controller once it has no work in the cluster a, or after some minutes.
func (m *model) endLife(minutes int) {
	for range minutes {
		if !m.busy["a"].Load() || clock.Sleep(m.context(), time.Minute) != nil {
			break
		}
	}
	m.kill()
	m.work.Wait()
}

// noteShownData keeps the data disks in a plan, for the nodes that a person has named. The caller has the lock.
func (w *world) noteShownData(o *order, p PlanNode) {
	if o.unseen || o.automatic || o.dataWipe == "" || !slices.Contains(o.reinstalls, w.meant(p.node)) {
		return
	}
	of := cmp.Or(w.at(p.host), w.meant(p.node))
	for _, text := range p.Destroys {
		if truth := w.truthOf(o); strings.Contains(text, "data disk") && p.failure == nil {
			truth.data = append(truth.data, &shownDisk{by: o, of: of, text: text, installs: of.installs})
		}
	}
}

// judgeDataWipe judges that a data disk is wiped. marks identify it and all of its contents. The caller has the lock.
func (w *world) judgeDataWipe(m *machine, o *order, marks []string, method talos.WipeMethod) {
	shown := false
	for _, s := range w.truthOf(o).data {
		named := !slices.ContainsFunc(marks, func(mark string) bool { return !strings.Contains(s.text, mark) })
		if named && s.of == m && s.installs == m.installs && s.by.dataWipe == method && (s.by == o || o.unseen && !o.automatic && !o.unasked) {
			shown, s.wiped = true, true
		}
	}
	switch {
	case !shown:
		w.breach("%s: I15, I16, I18: the data disk %q is wiped with %s, and no plan that a person approved for this installation names it\n%s", m.name, marks, method, w.history(m))
	case o.unseen:
		w.count(countDataContinued)
	default:
		w.count(countDataWiped)
	}
}

// judgeDataDone judges a machine that a run reports as done (I21). The caller has the lock.
func (w *world) judgeDataDone(m *machine, o *order) {
	for _, s := range w.truthOf(o).data {
		if s.by == o && s.of == m && !s.wiped {
			w.blame(m, "I21: it is reported as done, and has kept %q", s.text)
		}
	}
}
