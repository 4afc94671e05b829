package install

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file compares what is destroyed with the plan as it was shown (I16, I18). It never reads the stored approval.

// misnameDisk sometimes gives an installed machine a config whose install disk is not its system disk, as happens when
// disks change their names. That disk may have a partition of Ceph.
func (m *model) misnameDisk(of *machine) {
	if !m.oneIn(3) {
		return
	}
	of.installDisk = secondDisk
	m.w.count("another install disk")
	if !m.oneIn(3) {
		of.addVolume(secondDisk, "ceph", talos.ForeignVolume)
	}
}

// reinstallMisnamed lets a person reinstall a working node of each cluster whose install disk is not its system disk.
// Faults and kills seldom let a reinstallation reach its second half.
func (m *model) reinstallMisnamed() {
	for _, cluster := range []string{"a", "b"} {
		r := m.request(cluster)
		m.w.mu.Lock()
		r.Selected = slices.DeleteFunc(r.Selected, func(n inventory.Node) bool {
			of := m.w.meant(n)
			return of.talos != configuredNow || of.installDisk == "" || of.installDisk == of.systemDisk() || of.controlPlane
		})
		m.w.mu.Unlock()
		if len(r.Selected) == 0 || !m.w.clusters[cluster].configs {
			continue
		}
		o, n := m.newRun(cluster), r.Selected[0]
		o.volumes = [][]string{{"scratch"}, {"archive", "scratch"}, {"archive", "ceph", "scratch"}}[m.rng.IntN(3)]
		r.Selected, r.Reinstall[n.ID()], r.Until, r.WipeVolumes, r.AllAtOnce = r.Selected[:1], true, api.UntilConfigured, o.volumes, false
		m.name(o, n)
		m.startRun(o, r)
	}
	m.work.Wait()
}

// noteShown keeps the losses of a plan that a person, or the policy of a daemon, approves.
func (w *world) noteShown(o *order, plan Plan) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range plan.Nodes {
		w.noteShownData(o, p)
		if m, shown := w.meant(p.node), w.truthOf(o).shown; !o.unseen && len(p.Destroys) > 0 {
			shown[m] = append(shown[m], p.Destroys...)
			w.note(entry{what: didOrder, m: m, run: "shows as lost: " + strings.Join(p.Destroys, "; ")})
		}
	}
}

// judgeShown judges the volumes that a run destroys. A first installation on disks that could not be read shows no
// losses, and judgeVolumes alone judges it. The caller has the lock.
func (w *world) judgeShown(m *machine, o *order, lost []talos.Volume) {
	if o == nil || o.kind != aRun || m.bmc != m.ownBMC {
		return
	}
	shown := w.truthOf(o).shown[m]
	for _, v := range lost {
		switch {
		case slices.ContainsFunc(shown, func(text string) bool { return m.covers(text, v) }):
			w.count("a loss that was shown")
		case len(shown) > 0:
			w.blame(m, "I16, I18: %s on %s is lost, and the approved plan names only %q", v.Name, v.Disk, shown)
		}
	}
}

// covers reports whether a line of a plan tells of the loss of a volume. One without a device is about disks that could
// not be read, and stands for the system disk and the system volumes.
func (m *machine) covers(text string, v talos.Volume) bool {
	if strings.Contains(text, "/dev/") {
		return strings.Contains(text, v.Disk) && strings.Contains(text, v.Name)
	}
	return v.Disk == m.systemDisk() || v.Kind == talos.SystemVolume
}
