package install

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has the worlds that the program did not make, and what happens in them.

// inventoryVersion is the Talos of the inventory. Another tool may have installed olderVersion.
const (
	inventoryVersion = "v1.13.9"
	olderVersion     = "v1.13.5"
)

func (m *model) oneIn(n int) bool { return m.rng.IntN(n) == 0 }

// inherit puts clusters of another tool, other systems and empty machines behind the nodes. The state is
// empty.
func (m *model) inherit() {
	m.power.PerRack = 0 // a BMC address does not tell the rack
	m.tidy = m.oneIn(3)
	for _, name := range []string{"a", "b"} {
		c := &cluster{talosconfig: !m.oneIn(4), configs: m.oneIn(2), labels: m.oneIn(2), discovery: !m.oneIn(4)}
		m.w.clusters[name], c.guards = c, m.newGuards()
		controlPlanes, sloppy, cut := []int{1, 2, 3, 3, 3}[m.rng.IntN(5)], m.oneIn(2), m.oneIn(4)
		if m.tidy {
			c.talosconfig, controlPlanes, sloppy, cut = true, 3, false, false
		}
		version := []string{olderVersion, inventoryVersion}[m.rng.IntN(5)/4]
		for i := range m.nodes {
			n, of := &m.nodes[i], m.w.machines[i]
			if n.Cluster != name {
				continue
			}
			of.controlPlane, of.cut, of.squatted = controlPlanes > 0, cut, cut
			controlPlanes--
			m.describe(n, of, c, sloppy)
			m.furnish(*n, of, version, sloppy)
		}
		if len(c.etcd) > 0 && !m.oneIn(4) {
			c.endpoints = []string{c.etcd[0].address}
		}
	}
	m.w.stirred = time.Time{}
}

// describe writes the file of a node. A sloppy one may have no ip, or a stale one.
func (m *model) describe(n *inventory.Node, of *machine, c *cluster, sloppy bool) {
	n.SchematicID, n.IP = strings.Repeat("a", 64), of.address
	if sloppy && m.oneIn(2) {
		n.IP = []string{"", fmt.Sprintf("10.0.2.%d", m.number())}[m.rng.IntN(2)]
	}
	if of.dhcp = n.IP == ""; m.oneIn(5) {
		n.BoardSerial = of.facts.BoardSerial
	}
	if c.labels {
		n.Labels["role"] = (&installation{controlPlane: of.controlPlane}).role()
	}
}

// furnish decides what is on the disks of a machine.
func (m *model) furnish(n inventory.Node, of *machine, version string, sloppy bool) {
	of.volumes, of.splitVar = []talos.Volume{}, m.oneIn(3)
	switch kind := m.rng.IntN(8); {
	case m.tidy || kind > 3 || of.controlPlane && kind > 0:
		hostname := n.Name
		if sloppy && m.oneIn(2) {
			hostname = fmt.Sprint("talos-", m.number())
		}
		of.install(installation{cluster: n.Cluster, hostname: hostname, address: of.address, controlPlane: of.controlPlane, version: version})
		for _, v := range [][2]string{{firstDisk, "scratch"}, {secondDisk, "archive"}} {
			if m.oneIn(3) {
				of.addVolume(v[0], v[1], talos.UserVolume)
			}
		}
		m.misnameDisk(of)
		if of.controlPlane {
			m.w.admit(of)
		}
		if of.on = m.tidy || !m.oneIn(12); of.on {
			m.w.runInstallation(of, "")
		}
		return
	case kind == 1:
		of.addVolume(firstDisk, "ext4", talos.ForeignVolume)
		of.on, of.otherSystem, of.works = true, true, true
	}
	m.good = append(m.good, of)
}

// Render returns the machine config of a node, if its cluster has configs.
func (w *world) Render(n inventory.Node) (machineconfig.Config, bool, error) {
	if c := w.clusters[n.Cluster]; c == nil || !c.configs {
		return machineconfig.Config{}, false, nil
	}
	role := (&installation{controlPlane: w.meant(n).controlPlane}).role()
	text := fmt.Sprintf(modelConfig, role, n.Name, cmp.Or(w.meant(n).installDisk, firstDisk))
	if config, parsed := w.configs.Load(text); parsed {
		return config.(machineconfig.Config), true, nil
	}
	config, err := machineconfig.Parse([]byte(text))
	w.configs.Store(text, config)
	return config, true, err
}

// askAnything lets a person or a daemon begin any work on a cluster.
func (m *model) askAnything(cluster string) {
	r := m.request(cluster)
	if len(r.Selected) == 0 {
		return
	}
	c, n, kind := m.w.clusters[cluster], r.Selected[m.rng.IntN(len(r.Selected))], m.rng.IntN(10)
	o := m.newRun(cluster)
	o.dataLoss, o.volumes = m.oneIn(4), [][]string{nil, nil, {"scratch"}, {"archive", "scratch"}}[m.rng.IntN(4)]
	switch {
	case kind < 2 && c.talosconfig, m.tidy && m.oneIn(3):
		o.kind, o.dataLoss = anUpgrade, false
		m.startJob(o, ClusterJob{NetBoot: m.oneIn(2), Rescue: !m.oneIn(4), Abandon: m.oneIn(2)})
		return
	case kind < 4 && c.talosconfig:
		o.kind = aRemoval
		m.name(o, n)
		m.spoilByRemoval(n)
		m.startJob(o, ClusterJob{Remove: n.Name, Dead: m.oneIn(3)})
		return
	case kind < 7:
		for _, other := range r.Selected {
			if other.File == n.File || m.oneIn(4) {
				r.Reinstall[other.ID()] = true
				m.name(o, other)
			}
		}
		if m.oneIn(2) {
			r.Selected = slices.DeleteFunc(r.Selected, func(n inventory.Node) bool { return !r.Reinstall[n.ID()] })
		}
	}
	if c.configs && !m.oneIn(4) {
		r.Until = map[bool]api.Goal{true: api.UntilReady, false: api.UntilConfigured}[c.talosconfig]
	}
	r.AcceptDataLoss, r.WipeVolumes, r.Daemon = o.dataLoss, o.volumes, m.oneIn(2)
	m.askToRun(o, m.withDataWipe(o, m.withFlags(o, r)))
}

// spoil notes that the machines of a node need not come up any more.
func (m *model) spoil(n inventory.Node) {
	m.good = slices.DeleteFunc(m.good, func(of *machine) bool { return of == m.w.meant(n) || of == m.w.behind(placeOf(n)) })
}

// spoilByRemoval is spoil for a node that is removed. If its BMC fails, the state may know it only by the
// serial of its chassis, and then holds the other boards too.
func (m *model) spoilByRemoval(n inventory.Node) {
	behind := m.w.behind(placeOf(n))
	for _, other := range m.nodes {
		if other.File == n.File || behind.faults > 0 && n.Serial != "" && other.Serial == n.Serial {
			m.spoil(other)
		}
	}
}

// befall lets something happen in an inherited world.
func (m *model) befall() {
	n := m.nodes[m.rng.IntN(len(m.nodes))]
	m.changeGuards()
	m.changeDataDisks()
	switch m.rng.IntN(10) {
	case 0:
		m.cutNetwork(n)
	case 1:
		m.crash(m.w.meant(n))
	case 2:
		m.backUp()
	case 3:
		if of := m.w.meant(n); of.bmc == of.ownBMC && m.oneIn(2) {
			m.hold(n)
		}
	case 4:
		m.release(n)
	default:
		m.startSome()
	}
}

// cutNetwork cuts or mends the way to a node, or to its whole cluster. The BMCs can always be reached.
func (m *model) cutNetwork(n inventory.Node) {
	all, boots := m.oneIn(2), m.oneIn(2)
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	cut := !m.w.meant(n).cut
	for _, other := range m.nodes {
		if of := m.w.meant(other); other.File == n.File || all && other.Cluster == n.Cluster {
			of.cut, of.dead, of.squatted = cut, cut && !boots, true
			m.w.note(entry{what: didEdit, m: of, run: fmt.Sprint("is cut off: ", cut)})
		}
	}
	m.w.stirred = time.Now()
}

// crash lets an installed machine lose its power for some minutes.
func (m *model) crash(of *machine) {
	outage := time.Duration(1+m.rng.IntN(30)) * time.Minute
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if of.talos != configuredNow {
		return
	}
	m.w.note(entry{what: didEdit, m: of, run: "loses its power"})
	m.w.clusterOf(of).shaken, of.spoiled = time.Now(), true
	m.w.powerDown(of)
	cycle := of.cycle
	go func() {
		if clock.Sleep(m.w.ctx, outage) != nil {
			return
		}
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		if of.cycle == cycle && !of.override.Armed() {
			of.returned = time.Now()
			m.w.powerUp(of)
		}
	}()
}

// meddle lets people change things while no controller runs.
func (m *model) meddle() {
	i := m.rng.IntN(len(m.nodes))
	switch m.rng.IntN(12) {
	case 0:
		m.replaceState(nil)
	case 1, 2, 3, 4:
		if m.backup != nil {
			m.replaceState(m.backup)
		}
	case 5, 6:
		m.exchangeBMCs(m.nodes[i], m.nodes[m.rng.IntN(len(m.nodes))])
	case 7, 8:
		m.cutNetwork(m.nodes[i])
	case 9:
		m.apply(renameNode, i)
	case 10:
		m.apply(giveAddress, i)
	}
}

// exchangeBMCs gives the machines of two nodes each other's BMC address.
func (m *model) exchangeBMCs(first, second inventory.Node) {
	a, b := m.w.meant(first), m.w.meant(second)
	if a == b || a.manual || b.manual || m.held[a] || m.held[b] {
		return
	}
	m.spoil(first)
	m.spoil(second)
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	a.bmc, b.bmc = b.bmc, a.bmc
	for _, of := range []*machine{a, b} {
		of.edited, of.spoiled = true, true
		m.w.note(entry{what: didEdit, m: of, run: "has the BMC address " + of.bmc})
	}
}

// backup is a copy of the state, with the machines that it has met.
type backup struct {
	content []byte
	// armed are the machines that it has as under way. A run takes the power-on of these for its own.
	found, armed map[*machine]bool
}

// backUp makes a backup while the controller works.
func (m *model) backUp() {
	b := &backup{found: map[*machine]bool{}, armed: map[*machine]bool{}}
	m.w.mu.Lock()
	for _, of := range m.w.machines {
		b.found[of], b.armed[of] = of.found, of.armed || of.launched
	}
	m.w.note(entry{what: didOrder, run: "a backup"})
	m.w.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	var content bytes.Buffer
	if m.state != nil && m.state.Backup(&content) == nil {
		b.content, m.backup = content.Bytes(), b
	}
}

// replaceState restores a backup, or leaves no state at all. What people have allowed ends with the state,
// and so do its holds.
func (m *model) replaceState(from *backup) {
	err := os.Remove(m.path)
	if from != nil && err == nil {
		err = store.Restore(m.t.Context(), bytes.NewReader(from.content), m.path, store.Options{})
	}
	if err == nil {
		err = m.endHolds()
	}
	if err != nil {
		m.t.Fatal(err)
	}
	m.w.mu.Lock()
	m.w.count(map[bool]string{true: "a restore", false: "a lost state"}[from != nil])
	for _, of := range m.w.machines {
		of.found, of.permissions, of.risked, of.edited = from != nil && from.found[of], nil, false, true
		of.launched = of.launched || from != nil && from.armed[of]
		of.spoiled, of.cycledOn = of.spoiled || !of.on, true
		m.w.note(entry{what: didForget, m: of, run: fmt.Sprint("restored: ", from != nil)})
		m.w.note(entry{what: didRelease, m: of})
	}
	for _, c := range m.w.clusters {
		clear(c.guards.cordons) // no state knows them, so a person removes them
	}
	for _, truth := range m.w.truths {
		*truth = runTruth{chosen: map[*machine]bool{}, named: truth.named, shown: truth.shown}
	}
	m.w.mu.Unlock()
	clear(m.held)
	m.pause(6) // no state knows the last power-ons
}

func (m *model) endHolds() error {
	state, err := store.Open(m.path)
	if err != nil {
		return err
	}
	holds, err := state.Holds()
	for _, h := range holds {
		if err == nil && !h.Removed {
			_, err = state.RemoveHold(h)
		}
	}
	if err != nil {
		return err
	}
	return state.Close()
}

// modelConfig is a format for role, hostname and install disk.
const modelConfig = "version: v1alpha1\nmachine:\n  type: %s\n  network: {hostname: %s}\n  install: {disk: %s, image: installer}\n"

func (*world) DiskOrigin(inventory.Node) string { return "" }
