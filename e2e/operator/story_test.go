package operator_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The nodes of every story. The spare is an empty server in the rack, without a file.
var (
	controlPlanes = []string{"node-01", "node-02", "node-03"}
	workers       = []string{"node-04", "node-05"}
)

const spare = "node-06"

// story is a cluster, and what happens to it on one day.
type story struct {
	// hasDaemon means that a daemon follows git, and installs, upgrades and configures by commit.
	hasDaemon bool
	// pinsDisks means that the node files name their install disks by serial.
	pinsDisks bool
	// repeats means that the operator repeats a failed command of their own before they read any advice.
	repeats bool
	events  []event
}

// eventKind names a row of eventKinds.
type eventKind string

// event is one thing that happens.
type event struct {
	kind  eventKind
	nodes []string
	// variant selects the second form of its kind.
	variant bool
	// until says when the next event comes, and pauseAt at which node of a job.
	until   moment
	pauseAt string
}

// moment is how far an event has got when the next one comes.
type moment string

const (
	// atTurn and atBoot are in the middle of a job: before a node is cordoned, and while it boots. They are like atRest if no job gets there.
	atTurn moment = "the turn of"
	atBoot moment = "the boot of"
	// atInstalledBoot is the first boot of a node from its new installation. Only the known days have it.
	atInstalledBoot moment = "the installed boot of"
	// atTrial is when a node has taken a config in try mode. Only the known days have it.
	atTrial moment = "the try mode of"
	// atRest is when the fleet and the daemon have settled, and the operator has not reacted yet.
	atRest moment = "rest"
	// afterStep is after the operator's first reaction.
	afterStep moment = "one step"
)

func (s story) has(kind eventKind) bool {
	return slices.ContainsFunc(s.events, func(e event) bool { return e.kind == kind })
}

func (s story) involves(node string) bool {
	return slices.ContainsFunc(s.events, func(e event) bool { return e.pauseAt == node || slices.Contains(e.nodes, node) })
}

// losesQuorumForGood reports whether an event destroys one of the two members that a reinstallation has left to etcd.
func (s story) losesQuorumForGood(next event) bool {
	if len(s.events) == 0 || next.kind != deadServer && next.kind != swappedDisk {
		return false
	}

	last, victim := s.events[len(s.events)-1], next.nodes[0]
	hasLeftEtcd := last.kind == reinstall && last.until == atBoot && slices.Contains(controlPlanes, last.pauseAt)

	return hasLeftEtcd && victim != last.pauseAt && slices.Contains(controlPlanes, victim)
}

// findLeased returns the worker that takes its address from DHCP, or "".
func (s story) findLeased() string {
	i := slices.IndexFunc(s.events, func(e event) bool { return e.kind == newLease })
	if i < 0 {
		return ""
	}

	return s.events[i].nodes[0]
}

// leasesAfterInstalling reports whether a node would get a lease from another DHCP server than the one that has installed it.
func (s story) leasesAfterInstalling(next event) bool {
	installs := func(e event) bool { return e.kind == reinstall && slices.Contains(e.nodes, next.nodes[0]) }

	return next.kind == newLease && slices.ContainsFunc(s.events, installs)
}

func (s story) hasJob() bool {
	return slices.ContainsFunc(s.events, func(e event) bool { return eventKinds[e.kind].startsJob || eventKinds[e.kind].spends })
}

func (s story) String() string {
	parts := make([]string, 0, len(s.events)+1)
	parts = append(parts, fmt.Sprintf("daemon=%t pinsDisks=%t repeats=%t", s.hasDaemon, s.pinsDisks, s.repeats))

	for _, e := range s.events {
		parts = append(parts, e.String())
	}

	return strings.Join(parts, "; ")
}

func (e event) String() string {
	words := append([]string{string(e.kind)}, e.nodes...)

	if variant := eventKinds[e.kind].variant; e.variant && variant != "" {
		words = append(words, "("+variant+")")
	}
	if e.until != "" {
		words = append(words, "until", string(e.until), e.pauseAt)
	}

	return strings.TrimSpace(strings.Join(words, " "))
}

// drawer draws events from which a cluster can recover without a restore of etcd.
type drawer struct {
	*rand.Rand
	story story
	// spent are the nodes that have left the cluster or lost a part. No later event names them.
	spent []string
}

func drawStory(seed uint64) story {
	d := &drawer{Rand: rand.New(rand.NewPCG(seed, 0))}
	d.story.hasDaemon = d.IntN(3) > 0
	d.story.pinsDisks = d.IntN(2) == 0
	d.story.repeats = d.IntN(3) == 0

	count := pick(d, []int{2, 3, 3})
	for len(d.story.events) < count || !d.story.hasJob() {
		if len(d.story.events) == count {
			d.story.events = nil
		}

		if e, fits := d.drawEvent(); fits {
			d.story.events = append(d.story.events, e)
		}
	}

	last := &d.story.events[count-1]
	last.until = ""
	last.pauseAt = ""

	return d.story
}

func (d *drawer) drawEvent() (e event, fits bool) {
	e.kind = d.drawKind()
	e.variant = d.IntN(2) == 0
	kind := eventKinds[e.kind]

	if kind.fits != nil && !kind.fits(d.story) {
		return e, false
	}

	if kind.target != targetNone {
		e.nodes = d.drawNodes(kind.target)
		if len(e.nodes) == 0 || d.story.losesQuorumForGood(e) || d.story.leasesAfterInstalling(e) {
			return e, false
		}
	}
	if kind.spends {
		d.spent = append(d.spent, e.nodes...)
	}

	e.until = pick(d, []moment{atRest, atRest, atRest, afterStep})
	if kind.startsJob && d.IntN(4) > 0 {
		e.until = pick(d, []moment{atTurn, atBoot})
		e.pauseAt = pick(d, slices.Concat(controlPlanes, workers))
	}
	if e.pauseAt != "" && len(e.nodes) > 0 {
		e.pauseAt = pick(d, e.nodes)
	}

	return e, true
}

// drawKind mostly lets a fault follow a change, and a change a fault, because two of one sort seldom meet.
func (d *drawer) drawKind() eventKind {
	weighted := make([]eventKind, 0, len(kindOrder))

	for _, name := range kindOrder {
		kind := eventKinds[name]
		weight := kind.weight

		if count := len(d.story.events); count > 0 && kind.isFault != eventKinds[d.story.events[count-1].kind].isFault {
			weight *= 4
		}

		weighted = append(weighted, slices.Repeat([]eventKind{name}, weight)...)
	}

	return pick(d, weighted)
}

func (d *drawer) drawNodes(t target) []string {
	if t == targetSpare {
		return []string{spare}
	}

	isSpent := func(name string) bool { return slices.Contains(d.spent, name) }
	candidates := slices.DeleteFunc(slices.Clone(workers), isSpent)

	switch {
	case t == targetWorker && len(candidates) < len(workers): // one stays, to carry the pods
		return nil
	case t != targetWorker && !slices.ContainsFunc(controlPlanes, isSpent):
		candidates = append(candidates, controlPlanes...)
	}
	if len(candidates) == 0 {
		return nil
	}

	// Most faults need two events that meet at one node.
	involved := slices.DeleteFunc(slices.Clone(candidates), func(name string) bool { return !d.story.involves(name) })
	if len(involved) == 0 || d.IntN(3) == 0 {
		involved = candidates
	}

	names := []string{pick(d, involved)}
	if t == targetSome {
		names = append(names, pick(d, candidates))
	}

	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func pick[T any](d *drawer, all []T) T { return all[d.IntN(len(all))] }

func TestASeedAlwaysDrawsTheSameStory(t *testing.T) {
	t.Parallel()

	for seed := range uint64(100) {
		if diff := cmp.Diff(drawStory(seed).String(), drawStory(seed).String()); diff != "" {
			t.Errorf("seed %d:\n%s", seed, diff)
		}
	}
}

func TestTheFirstHundredStoriesHaveEveryKindOfEvent(t *testing.T) {
	t.Parallel()

	counts := map[eventKind]int{}
	for seed := range uint64(100) {
		for _, e := range drawStory(seed + 1).events {
			counts[e.kind]++
		}
	}

	for _, kind := range kindOrder {
		if counts[kind] == 0 {
			t.Errorf("no story has %q: %v", kind, counts)
		}
	}
}
