package install

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file judges each deed that can harm a machine, at its moment, by what people have asked for (I12
// to I16). The callers have the world's lock.

// The excuses are for harm that nothing could have told the program about, or that a person has risked.
const (
	excuseTrial    = "excused: a running machine that nothing tells about is the one that a run tries"
	excusePassed   = "excused: a running machine that nothing tells about follows one that has come up empty"
	excuseAtOnce   = "excused: a running machine that nothing tells about is cycled with --all-at-once"
	excuseRisked   = "excused: a running machine that nothing tells about was off, or was taken for empty, when a run booted it before"
	excuseMistake  = "excused: nothing shows that the BMC of a named node has another machine"
	excuseMiswipe  = "excused: nothing shows it until that other machine is wiped"
	excuseRole     = "excused: etcd is lost with a machine whose role nothing tells"
	excuseRace     = "excused: etcd is lost because another member has stopped a moment before"
	excuseUnread   = "excused: a user's volume is lost that could not be read"
	excuseSameWork = "excused: a named node is not wiped, because its unfinished run has replaced the installation already"
)

// circumstances are those under which the program has stopped a machine. A wipe that follows is judged by
// them, because the machine cannot be asked in between.
type circumstances struct {
	order *order
	node  inventory.Node
	// mistaken means that another machine was meant, and that nothing showed it. blind means that it was
	// stopped with any excuse.
	mistaken, blind bool
	// readable means that its volumes could be read, and role that it was known as a control plane.
	readable, role bool
	// named, dataLoss and accepted are what people have allowed for it.
	named, dataLoss bool
	accepted        []string
}

// allow fills in what people have allowed an order to do with the present installation of a machine.
func (w *world) allow(c *circumstances, m *machine) {
	c.named, c.dataLoss, c.accepted = false, false, nil
	for _, p := range m.permissions {
		continued := p.order.kind == aRun && c.order.kind == aRun && (p.begun || slices.Contains(c.order.reinstalls, m))
		if p.generation == m.generation && (p.order == c.order || continued) {
			c.named, c.dataLoss, c.accepted = true, c.dataLoss || p.order.dataLoss, slices.Concat(c.accepted, p.order.volumes)
		}
	}
}

// names reports whether a person has named the present installation of a machine for an order.
func (w *world) names(o *order, m *machine) bool {
	c := circumstances{order: o}
	w.allow(&c, m)
	return c.named
}

func (w *world) blame(m *machine, format string, args ...any) {
	if !w.muddled {
		w.breach("%s: "+format+"\n%s", slices.Concat([]any{m.name}, args, []any{w.history(m)})...)
	}
}

// stop judges that an order switches off, reboots or resets the machine of a node, which effect does.
func (w *world) stop(m *machine, o *order, n inventory.Node, effect func()) {
	if o == nil { // it is not a history of the model
		effect()
		return
	}
	c := circumstances{order: o, node: n, readable: w.proves(m, o, n), role: w.roleShows(m, o, n)}
	w.allow(&c, m)
	meant := w.meant(n)
	switch {
	case o.unasked:
		w.blame(m, "I15: work from a backup has switched it off without a person")
	case m == meant && (c.named || o.kind == anUpgrade), !m.configured && !m.works:
	case o.kind == anUpgrade || w.names(o, meant):
		w.judgeMistake(m, o, n)
		c.mistaken, c.blind = true, true
	default:
		w.judgeUnnamed(m, c)
		c.blind = true
	}
	w.judgeGuards(m, c)
	for i := range m.permissions {
		m.permissions[i].begun = m.permissions[i].begun || c.named
	}
	cluster := w.clusterOf(m)
	quorate := cluster.quorate()
	m.stopped, m.cycledOn = c, m.cycledOn || m.on
	m.spoiled = m.spoiled || o.kind != aRun // only a run promises to leave it on
	effect()
	if quorate && !cluster.quorate() {
		w.judgeQuorum(m, c, cluster)
	}
}

// judgeMistake judges that a machine is taken for the one that a person means by a node (I14).
func (w *world) judgeMistake(m *machine, o *order, n inventory.Node) {
	if shows := w.mistakeShows(m, o, n); shows != "" {
		w.blame(m, "I14: it was taken for %s, although %s", w.meant(n).name, shows)
	}
	w.count(excuseMistake)
}

// judgeUnnamed judges that a run switches off a machine with a system on it, which nobody has named (I2, I14).
func (w *world) judgeUnnamed(m *machine, c circumstances) {
	o, trial := c.order, w.truthOf(c.order)
	switch shows := w.installedShows(m, o, c.node); {
	case m.configured && shows != "":
		w.blame(m, "I2, I14: nobody has named it, and it was switched off, although %s", shows)
	case w.filesDisagree(m, o, c.node):
		w.blame(m, "I1: it was switched off as %s, although the serials in the files disagree", c.node.ID())
	case m.talos != configuredNow && !m.works: // it does not run
	case m.risked:
		w.count(excuseRisked)
	case o.automatic && !trial.chosen[m]:
		w.blame(m, "I14: it was running, and an automatic run has switched it off")
	case trial.allAtOnce:
		w.count(excuseAtOnce)
	case trial.passed:
		w.count(excusePassed)
	default:
		w.count(excuseTrial)
		if o.tried[m] = c.role; c.role && slices.ContainsFunc(w.machines, func(other *machine) bool { return other != m && o.tried[other] }) {
			w.blame(m, "I14: it is the second control plane that one run has tried")
		}
	}
	m.risked = m.risked || trial.allAtOnce || trial.passed || !m.on
}

// judgeKernel judges that a machine has loaded its kernel. Of those that a run has tried, only one may.
func (w *world) judgeKernel(m *machine) {
	o := m.stopped.order
	if o == nil {
		return
	}
	if _, tried := o.tried[m]; !tried {
		return
	}
	if o.loaded != nil && o.loaded != m && !w.truthOf(o).passed {
		w.blame(m, "I14: it was running, and one run has booted it after %s, which was running too", o.loaded.name)
	}
	o.loaded = m
}

// judgeQuorum judges that etcd has stopped by a deed (I13).
func (w *world) judgeQuorum(m *machine, c circumstances, cluster *cluster) {
	if time.Since(cluster.shaken) < notice {
		w.count(excuseRace)
		return
	}
	w.judgeEtcdLoss(m, c, "its quorum")
}

func (w *world) judgeEtcdLoss(m *machine, c circumstances, what string) {
	switch {
	case c.dataLoss, c.blind:
	case !c.role:
		w.count(excuseRole)
	default:
		w.blame(m, "I13: etcd has lost %s with it, and nobody had accepted that", what)
	}
}

// judgeLeaving judges that a member was removed from etcd.
func (w *world) judgeLeaving(gone etcdMember, cluster *cluster, o *order) {
	if o == nil { // it is not a history of the model
		return
	}
	w.count("a member leaves etcd")
	c := circumstances{order: o, role: true}
	w.allow(&c, gone.of)
	i := slices.IndexFunc(o.inventory, func(n inventory.Node) bool { return placeOf(n) == gone.of.bmc })
	switch n := o.inventory[i]; {
	case w.meant(n) != gone.of && w.names(o, w.meant(n)):
		w.judgeMistake(gone.of, o, n)
		c.blind = true
	case !c.named && gone.hasData():
		w.blame(gone.of, "I15: it was taken out of etcd, and nobody had named it")
	}
	if c.node = o.inventory[i]; gone.hasData() {
		c.readable = w.proves(gone.of, o, c.node)
		w.judgeGuards(gone.of, c)
	}
	if !cluster.quorate() {
		w.judgeQuorum(gone.of, c, cluster)
	}
}

// judgeBootstrap judges that a new etcd is begun.
func (w *world) judgeBootstrap(m *machine, c *cluster) {
	w.count("a bootstrap")
	if i := slices.IndexFunc(c.etcd, etcdMember.hasData); i >= 0 && c.etcd[i].of.bmc == c.etcd[i].of.ownBMC {
		w.blame(m, "I6: it has begun a second etcd, while %s has the data of the first", c.etcd[i].of.name)
	}
}

// tellToWipe notes that a machine gets a script that wipes it. The permission must be valid now. It may
// end before the kernel has started.
func (w *world) tellToWipe(m *machine) {
	c := m.stopped
	if c.order != nil {
		w.allow(&c, m)
		meant := w.meant(c.node)
		c.mistaken = c.mistaken && (!w.answers(meant) || meant.address != c.node.IP)
	}
	m.told = c
}

// judgeWipe judges that an installation is wiped, with some volumes (I2, I15).
func (w *world) judgeWipe(m *machine, c circumstances, lost []talos.Volume) {
	switch {
	case !w.modelled:
	case c.named:
		w.count("a wipe")
		m.wiped = true
		w.judgeVolumes(m, c, lost)
	case c.mistaken:
		w.count(excuseMiswipe)
		w.muddled = true
	default:
		w.blame(m, "I2, I15: it was wiped, and nobody had named this installation")
	}
}

// judgeVolumes judges that some volumes are lost (I16).
func (w *world) judgeVolumes(m *machine, c circumstances, lost []talos.Volume) {
	for _, v := range lost {
		switch {
		case v.Kind != talos.UserVolume:
		case slices.Contains(c.accepted, v.Name):
			w.count("an accepted loss of a volume")
		case c.readable:
			w.blame(m, "I16: the user's volume %s on %s is lost, and nobody had accepted that", v.Name, v.Disk)
		default:
			w.count(excuseUnread)
		}
	}
}

// judgeSweep judges that volumes are wiped in maintenance.
func (w *world) judgeSweep(m *machine, o *order, lost []talos.Volume) {
	w.count("a wipe of old system volumes")
	if !m.wiped && !w.names(o, m) {
		w.blame(m, "I15: its volumes were wiped, and nobody had named it")
	}
	w.judgeVolumes(m, circumstances{readable: true, accepted: o.volumes}, lost)
}

// judgeLeftovers judges a machine that is about to be installed, or whose reinstallation has ended in
// maintenance.
func (w *world) judgeLeftovers(m *machine) {
	if i := slices.IndexFunc(m.volumes, func(v talos.Volume) bool { return v.Kind == talos.SystemVolume }); i >= 0 {
		w.blame(m, "I16: the old %s on %s has outlived the reinstallation", m.volumes[i].Name, m.volumes[i].Disk)
	}
}

// judgeDone judges a named machine that a run reports as done.
func (w *world) judgeDone(m *machine, o *order) {
	switch earlier, named := w.truthOf(o).named[m]; {
	case m.bmc != m.ownBMC:
	case !m.configured:
		w.count("a finished reinstallation")
		w.judgeLeftovers(m)
	case !w.names(o, m):
		w.count("a finished reinstallation")
	case named && earlier != m.generation:
		w.count(excuseSameWork)
	default:
		w.blame(m, "I16: its reinstallation is reported as done, and it has its old installation")
	}
}
