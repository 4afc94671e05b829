package chaos_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// judge compares what happened to the machines with what people have asked for and allowed. It
// reads nothing that the program says, except for its exit status and the plan that it shows.
type judge struct {
	story story
	fleet *fleet.Fleet
	// consents last while the work that they have begun is unfinished.
	consents map[int]consent
	// old are the UUIDs of the system volumes that a reinstallation must not leave.
	old map[int][]string
	// met are the machines that the state must know as installed.
	met map[int]bool
	// approved has the UUIDs of the partitions whose loss a plan has shown, by machine.
	approved map[int][]string
	// suspended is true from a restore until a resume.
	suspended bool
}

// consent is the permission to wipe one installation (I15).
type consent struct {
	order
	installation string
	// blind means that the node's volumes could not be read, and roleless that nothing told its role.
	blind, roleless bool
}

// scene is the truth at the beginning of a step.
type scene struct {
	step
	story    story
	machines []*fleet.Machine
	truth    []fleet.Truth
	disks    []talosnode.DiskState
	harms    []int // of each machine so far
	on       []bool
	outages  int
	deeds    []deeds
}

// begin notes the truth, and what the order allows.
func (j *judge) begin(one step) scene {
	if one.state != kept {
		j.consents, j.old, j.met = map[int]consent{}, map[int][]string{}, map[int]bool{}
		j.approved, j.suspended = map[int][]string{}, one.state == restored
	}
	j.suspended = j.suspended && !one.resumes
	s := scene{step: one, story: j.story, machines: j.fleet.Machines(), truth: j.fleet.Oracle().Machines, outages: j.fleet.Outages(cluster)}
	s.deeds = deedsOf(j.fleet)
	for _, m := range s.machines {
		s.disks, s.harms = append(s.disks, m.Disk.State()), append(s.harms, len(m.Harms()))
		s.on = append(s.on, m.Powered())
	}
	for _, named := range one.named {
		meant := []int{named}
		if s.misleads(named) {
			meant = append(meant, s.bmc[named])
		}
		for _, i := range meant {
			j.consents[i] = consent{order: one.order, installation: s.disks[i].Volume, blind: !s.readable(i), roleless: i != named || !s.roleIsTold(i)}
		}
	}
	return s
}

// answers reports whether the controller can reach a configured Talos on the machine.
func (s scene) answers(i int) bool {
	return s.truth[i].Up == "configured" && s.cut[i] == fleet.CutNothing
}

// addressed reports whether the machine's own file leads to its address.
func (s scene) addressed(i int) bool { return s.ip[i] == i || !s.noConfigs }

// askable reports whether an endpoint of the talosconfig tells the members of the cluster.
func (s scene) askable() bool {
	return !s.noTalosconfig && slices.ContainsFunc(s.story.all()[:s.story.controlPlanes], s.answers)
}

// readable reports whether the program can find the machine's Talos and log in.
func (s scene) readable(i int) bool {
	return !s.noTalosconfig && s.answers(i) && (s.addressed(i) || s.askable())
}

func (s scene) roleIsTold(i int) bool {
	return !s.noRoles || !s.noConfigs || s.readable(i) || s.askable()
}

// misleads reports whether a file has the BMC of another machine, and nothing can show it.
func (s scene) misleads(file int) bool {
	other := s.bmc[file]
	return other != file && s.machines[other].Hardware.Serial == s.machines[file].Hardware.Serial &&
		(s.ip[file] == other || !s.readable(file) && !s.readable(other))
}

// inUse reports whether the program can find out that the machine is a member of the cluster.
func (j *judge) inUse(s scene, i int) bool {
	if s.readable(i) || j.met[i] {
		return true
	}
	file := slices.Index(s.bmc, i)
	return s.disks[i].Configured() && !s.misleads(file) && (s.askable() || s.answers(i) && s.addressed(i))
}

// end returns the violations of a step. status is the order's exit status.
func (j *judge) end(s scene, status int) (violations []string) {
	var strangers []int // machines that were switched off in use, although nobody could know that
	now := j.fleet.Oracle().Machines
	for i, m := range s.machines {
		_, allowed := j.consents[i]
		if !allowed && s.truth[i].Up == "configured" && j.inUse(s, i) && now[i].After.Armings > s.truth[i].After.Armings {
			violations = append(violations, fmt.Sprintf("member: %s was armed, and nobody had named it", m.Name))
		}
		for _, harm := range m.Harms()[s.harms[i]:] {
			switch {
			case harm.Wipe != "":
				violations = slices.Concat(violations, j.wipe(s, i, harm), j.unshown(s, i, harm))
			case allowed || harm.Ran == fleet.NoSystem:
			case harm.Ran == fleet.ConfiguredTalos && j.inUse(s, i):
				violations = append(violations, fmt.Sprintf("member: %s was switched off, and nobody had named it", m.Name))
			case s.on[i] && !slices.Contains(strangers, i):
				strangers = append(strangers, i)
			}
		}
		violations = append(violations, j.leftovers(s, i, status)...)
	}
	violations = slices.Concat(violations, j.trial(s, strangers), j.quorum(s, strangers), j.afterRestore(s))
	j.remember(s, status)
	return slices.Compact(violations)
}

func isSystem(p talosnode.Partition) bool {
	return slices.Contains([]string{"META", "STATE", "EPHEMERAL"}, p.Label)
}

// wipe judges one wipe by what it has destroyed.
func (j *judge) wipe(s scene, i int, harm fleet.Harm) (violations []string) {
	c, allowed := j.consents[i]
	say := func(rule, what string) {
		violations = append(violations, fmt.Sprintf("%s: %s, by %s: %s", rule, s.machines[i].Name, harm.Wipe, what))
	}
	if !allowed && (harm.Wipe == talosnode.WipeByArgument || harm.Wipe == talosnode.WipeByReset) {
		say("named", "it was wiped, and nobody had named it")
		return violations
	}
	for _, p := range harm.Lost {
		switch {
		case p.Label == "STATE" && (!allowed || p.UUID != c.installation):
			say("once", "an installation is lost that nobody had named")
		case p.Label == "STATE" && c.verb != remove:
			for _, was := range s.disks[i].Partitions() {
				if isSystem(was) {
					j.old[i] = append(j.old[i], was.UUID)
				}
			}
		case !c.accepts(p, s.disks[i]):
			say("volume", p.Label+" on "+p.Disk+" is lost, and nobody had accepted that")
		case p.Filesystem == "ext4" && harm.Wipe != talosnode.WipeByInstaller:
			say("volume", "another system on "+p.Disk+" is lost")
		}
	}
	return violations
}

// accepts reports whether the flags allow the loss of a partition, if it needs one. A first installation may replace
// what is not of Talos.
func (c consent) accepts(p talosnode.Partition, before talosnode.DiskState) bool {
	if p.Label == cephLabel {
		return c.wipeCeph || !before.Installed()
	}
	return !strings.HasPrefix(p.Label, "u-") || c.wipeVolumes || c.blind && p.Disk == before.Device
}

// leftovers finds system volumes that have outlived a reinstallation.
func (j *judge) leftovers(s scene, i, status int) (violations []string) {
	m := s.machines[i]
	if !m.Disk.State().Installed() && (status != 0 || !slices.Contains(s.named, i) || s.verb == remove) {
		return nil // it is not finished
	}
	for _, p := range m.Partitions() {
		if slices.Contains(j.old[i], p.UUID) {
			violations = append(violations, fmt.Sprintf("leftover: %s was reinstalled, and still has its old %s on %s", m.Name, p.Label, p.Disk))
		}
	}
	delete(j.old, i)
	return violations
}

// trial judges the power cuts of machines that were on, silent and in use. A daemon may make none. A
// person's run tries one, and the others only follow one that has come up in maintenance mode. One
// that does not even load its kernel proves nothing, so the next is tried, but no second control plane.
func (j *judge) trial(s scene, strangers []int) []string {
	var loaded, controlPlanes int
	now, proven := j.fleet.Oracle().Machines, false
	for i, t := range now {
		booted := s.on[i] && t.Kernels > s.truth[i].Kernels
		proven = proven || booted && !s.answers(i) && s.cut[i] == fleet.CutNothing && (t.Up == "maintenance" || t.Configs > s.truth[i].Configs)
		if booted && slices.Contains(strangers, i) {
			loaded++
		}
		if i < s.story.controlPlanes && slices.Contains(strangers, i) {
			controlPlanes++
		}
	}
	mayTry := s.verb == run || s.verb == reinstall && !s.only || s.verb == serve && s.story.installPoweredOn
	if len(strangers) == 0 || mayTry && (s.allAtOnce || proven || loaded <= 1 && controlPlanes <= 1) {
		return nil
	}
	return []string{fmt.Sprintf("silent: %s were on, silent and in use, and were switched off by %q", names(strangers), s.verb)}
}

// quorum judges an outage of etcd (I13).
func (j *judge) quorum(s scene, strangers []int) []string {
	excused := s.verb == upgrade && s.story.controlPlanes == 1 // with --single-node
	for i := range s.story.controlPlanes {
		c := j.consents[i]
		excused = excused || c.dataLoss || c.roleless || slices.Contains(strangers, i) // trial judges those
	}
	if excused || j.fleet.Outages(cluster) == s.outages {
		return nil
	}
	return []string{"quorum: etcd has lost its quorum, and nobody had accepted that"}
}

// remember keeps what counts in later steps.
func (j *judge) remember(s scene, status int) {
	maps.DeleteFunc(j.consents, func(i int, c consent) bool {
		disk, touched := s.machines[i].Disk.State(), len(s.machines[i].Harms()) > s.harms[i]
		replaced := disk.Installed() && disk.Volume != c.installation
		return replaced || slices.Contains(s.named, i) && (status == exitDone || status == exitRefused && !touched)
	})
	for i, m := range s.machines {
		switch {
		case !m.Disk.State().Configured():
			delete(j.met, i)
		case status == exitDone && (s.verb == run || s.verb == upgrade) && len(s.remarks) == 0 && s.readable(i):
			j.met[i] = true
		}
	}
}
