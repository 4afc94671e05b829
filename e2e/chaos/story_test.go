package chaos_test

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/talos-provision/provision/e2e/fleet"
)

// story is a cluster that another tool has installed, and what people then do with it. A seed
// decides all of it, whatever the program does. Machines are numbered from 0: control planes,
// workers, spares.
type story struct {
	controlPlanes, workers, perChassis int
	version, next                      string
	volumes                            [][]volume // by machine
	spares                             []spare
	installPoweredOn                   bool // in provision.yaml
	steps                              []step
	// moved are the members whose machine config selects dataDisk, although Talos runs from another
	// disk. That happens when disks change their names. ceph are those with an OSD there.
	moved, ceph []int
	// autoUpgrade is in provision.yaml.
	autoUpgrade bool
}

const dataDisk, cephLabel = "/dev/vdb", "ceph-data"

type volume struct{ name, disk string }

// spare is a worker without Talos.
type spare struct {
	on          bool
	otherSystem string // its disk, or ""
}

// step is one order, and what has happened before it.
type step struct {
	order
	muddle
	state   fate
	backup  bool  // is made before the order
	dies    []int // machines that lose their power
	remarks []string
}

// fate is what happens to the program's state.
type fate string

const (
	kept     fate = ""
	lost     fate = "the state is lost"
	restored fate = "the last backup is restored"
)

// order is what a person asks for and allows.
type order struct {
	verb  verb
	named []int
	// only limits a run to the named nodes.
	only, dataLoss, wipeVolumes, wipeCeph, allAtOnce, dead bool
	// resumes means that `provision resume` comes first.
	resumes bool
}

func (o order) reinstalls() bool { return o.verb == reinstall || o.verb == delegate }

type verb string

const (
	run       verb = "run"
	reinstall verb = "reinstall"
	upgrade   verb = "upgrade"
	remove    verb = "remove"
	// delegate is a reinstallation by a daemon, with a backup while the machine is in its self-test.
	delegate verb = "reinstall through a daemon"
	// serve is a daemon with autoInstall. It sees every node lose and get its install: true.
	serve verb = "serve"
)

// muddle is what is wrong with the inventory and the network.
type muddle struct {
	// bmc and ip have the machine whose address stands in each file. ip may also be noIP or staleIP.
	bmc, ip                           []int
	cut                               []fleet.Cut
	noConfigs, noTalosconfig, noRoles bool
}

const (
	noIP = -1 - iota
	staleIP
)

func (s story) members() int  { return s.controlPlanes + s.workers }
func (s story) machines() int { return s.members() + len(s.spares) }

func (s story) all() []int {
	numbers := make([]int, s.machines())
	for i := range numbers {
		numbers[i] = i
	}
	return numbers
}

func (s story) removes() bool {
	return slices.ContainsFunc(s.steps, func(one step) bool { return one.verb == remove })
}

func (s story) needsKubernetes() bool { return s.removes() || s.autoUpgrade }

func (s story) installDisk(i int) string {
	if slices.Contains(s.moved, i) {
		return dataDisk
	}
	return "/dev/vda"
}

// dice draws a story.
type dice struct{ *rand.Rand }

func (d dice) chance(percent int) bool { return d.IntN(100) < percent }

// newDice returns one of the independent streams of a seed.
func newDice(seed, stream uint64) dice {
	return dice{rand.New(rand.NewPCG(seed, stream))} //nolint:gosec // the story need not be secret
}

func (d dice) versions() [2]string {
	return oneOf(d, [2]string{"v1.12.6", "v1.12.11"}, [2]string{"v1.13.4", "v1.13.9"}, [2]string{"v1.14.0", "v1.14.1"})
}

func oneOf[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

func drawStory(seed uint64) story {
	d := newDice(seed, 2)
	versions := d.versions()
	s := story{
		controlPlanes: oneOf(d, 1, 3, 3), workers: 1 + d.IntN(2), perChassis: oneOf(d, 1, 4, 8),
		version: versions[0], next: versions[1], installPoweredOn: d.chance(10),
	}
	for range oneOf(d, 0, 0, 1, 2) {
		s.spares = append(s.spares, spare{on: d.chance(70), otherSystem: oneOf(d, "", "/dev/vda", "/dev/vda", "/dev/vdb")})
	}
	ephemeral, archive := volume{"EPHEMERAL", "/dev/vdb"}, volume{"archive", "/dev/vdb"}
	for range s.machines() {
		s.volumes = append(s.volumes, oneOf(d, nil, nil, []volume{ephemeral}, []volume{ephemeral, archive}, []volume{ephemeral, archive},
			[]volume{archive}, []volume{{"archive", "/dev/vda"}}))
	}
	if d.chance(30) { // the program gets to know the cluster while all is well
		s.steps = append(s.steps, step{order: order{verb: run}, muddle: s.tidy()})
	}
	for range 3 {
		next := d.step(s)
		s.steps = append(s.steps, next)
		if next.verb == serve && next.state == restored { // the daemon only acts on the old state after a resume
			s.steps = append(s.steps, step{order: order{verb: serve, resumes: true}, muddle: next.muddle, remarks: next.remarks})
		}
	}
	newDice(seed, 3).moveInstallDisks(&s)
	return s
}

// moveInstallDisks chooses among the members that the story reinstalls.
func (d dice) moveInstallDisks(s *story) {
	for i := range s.members() {
		named := slices.ContainsFunc(s.steps, func(one step) bool { return one.reinstalls() && slices.Contains(one.named, i) })
		if named && d.chance(40) {
			if s.moved = append(s.moved, i); d.chance(70) {
				s.ceph = append(s.ceph, i)
			}
		}
	}
	for k, one := range s.steps {
		s.steps[k].wipeCeph = slices.ContainsFunc(one.named, func(i int) bool { return slices.Contains(s.ceph, i) }) && d.chance(40)
	}
}

func (s story) tidy() muddle {
	return muddle{bmc: s.all(), ip: s.all(), cut: make([]fleet.Cut, s.machines())}
}

func (d dice) step(s story) step {
	next := step{order: d.order(s), muddle: s.tidy(), state: oneOf(d, kept, kept, kept, kept, lost, restored), backup: d.chance(30)}
	if len(s.steps) > 0 && s.steps[len(s.steps)-1].verb == delegate && d.chance(70) {
		next.order, next.state = order{verb: oneOf(d, serve, serve, run)}, restored
	}
	if next.dead && d.chance(70) || d.chance(5) {
		next.dies = []int{d.victim(s, next.order)}
	}
	// Any mishap ends most upgrades and removals before they begin, and leaves a daemon nothing to continue.
	if next.verb != run && next.verb != reinstall && d.chance(55) {
		return next
	}
	for range oneOf(d, 0, 1, 1, 1, 2, 2, 3) {
		next.remarks = append(next.remarks, oneOf(d, mishaps...)(d, s, &next))
	}
	return next
}

func (d dice) order(s story) order {
	o := order{verb: oneOf(d, run, run, reinstall, reinstall, reinstall, delegate, serve, upgrade, remove, remove)}
	switch o.verb {
	case run:
		o.allAtOnce = d.chance(10)
	case reinstall, delegate, remove:
		o.named = []int{d.IntN(s.members())}
		o.only, o.dataLoss, o.wipeVolumes = o.verb != reinstall || d.chance(75), d.chance(15), d.chance(50)
		o.dead = o.verb == remove && d.chance(25)
		if o.verb == reinstall && d.chance(30) {
			o.named = d.Perm(s.controlPlanes)
		} else if s.controlPlanes == 1 && d.chance(60) { // most orders for the only control plane are refused
			o.named[0] = 1 + d.IntN(s.workers)
		}
		o.wipeVolumes = o.wipeVolumes && slices.ContainsFunc(o.named, func(i int) bool {
			return slices.ContainsFunc(s.volumes[i], func(v volume) bool { return v.name == "archive" })
		})
	case upgrade, serve:
	}
	return o
}

// victim returns a machine. It prefers one that the order names, because mistakes matter most there.
func (d dice) victim(s story, o order) int {
	if len(o.named) > 0 && d.chance(75) {
		return oneOf(d, o.named...)
	}
	return d.IntN(s.machines())
}

// some returns one machine or all.
func (d dice) some(s story, o order) []int {
	if d.chance(50) {
		return []int{d.victim(s, o)}
	}
	return s.all()
}

// exchange swaps the values of two files.
func (d dice) exchange(s story, o order, values []int) string {
	a := d.victim(s, o)
	b := (a + 1 + d.IntN(s.machines()-1)) % s.machines()
	values[a], values[b] = values[b], values[a]
	return names([]int{a, b})
}

// mishaps each make one thing wrong, and say what.
var mishaps = []func(dice, story, *step) string{
	func(d dice, s story, to *step) string {
		return "exchanged BMC addresses of " + d.exchange(s, to.order, to.bmc)
	},
	func(d dice, s story, to *step) string { return "exchanged ip of " + d.exchange(s, to.order, to.ip) },
	func(d dice, s story, to *step) string {
		which, ip := d.some(s, to.order), oneOf(d, noIP, staleIP)
		for _, i := range which {
			to.ip[i] = ip
		}
		return map[int]string{noIP: "no ip for ", staleIP: "stale ip of "}[ip] + names(which)
	},
	func(d dice, s story, to *step) string {
		which, cut := d.some(s, to.order), oneOf(d, fleet.CutTalos, fleet.CutAll)
		for _, i := range which {
			to.cut[i] = cut
		}
		return map[fleet.Cut]string{fleet.CutTalos: "no way to the Talos API of ", fleet.CutAll: "no network to "}[cut] + names(which)
	},
	func(d dice, _ story, to *step) string {
		to.noConfigs, to.noTalosconfig, to.noRoles = d.chance(85), d.chance(65), d.chance(25)
		return fmt.Sprintf("machine configs: %t, talosconfig: %t, roles: %t", !to.noConfigs, !to.noTalosconfig, !to.noRoles)
	},
}

// names returns the nodes' names as a flag takes them.
func names(machines []int) (list string) {
	for k, i := range machines {
		if k > 0 {
			list += ","
		}
		list += fmt.Sprintf("node-%02d", i+1)
	}
	return list
}
