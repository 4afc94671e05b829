package rollout_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// This file compares each change of a node with what people have approved and stopped (I18, I19). It reads neither the
// stored approval nor the stored suspension.

// will is the oracle's own copy of what people want. The world's mutex guards it.
type will struct {
	// orders are the requests of people, by their tag. shown has the plans that they have confirmed, by run.
	orders map[string]*order
	shown  map[string]*shownPlan
	stops  []*stop
	// mayBeSuspended means that something was stopped since the last resume.
	mayBeSuspended bool

	job    *job // the latest one
	began  time.Time
	active bool
	turns  map[string]turn
	// since says when each objection to a step began.
	since map[objection]time.Time
	// died has the boot in which a node died by itself.
	died map[*box]int
	// failedChange has the nodes that have failed with a config or a Talos version, and have not completed a turn since.
	failedChange map[string]bool
	// repairRun is the latest rollout that has begun to repair one of them.
	repairRun string
	// unconfirmed has the turn in which a machine has rebooted into another Talos, until that is confirmed.
	unconfirmed map[*box]rollout.Record
	// reboots are those of automatic work, and savedReboots those before the backup.
	reboots, savedReboots []reboot
}

func newWill() will {
	return will{
		orders: map[string]*order{}, shown: map[string]*shownPlan{}, turns: map[string]turn{},
		since: map[objection]time.Time{}, died: map[*box]int{}, unconfirmed: map[*box]rollout.Record{}, failedChange: map[string]bool{},
	}
}

// order is a request of a person.
type order struct {
	plan shownPlan
	// void says what has ended it, so that no daemon may go on with it.
	void string
	// downgrade is the stop that counts as soon as the order takes a node back.
	downgrade *stop
}

type shownPlan struct {
	software  rollout.Software
	target    release.Version
	boxes     []*box
	downgrade bool
}

// stop forbids automatic work.
type stop struct {
	cause string
	at    time.Time
	// targets are what git named for the work that was stopped. A commit that changes one ends the stop.
	targets map[rollout.Software]string
	// keys are those of a config that the stopped plan was to change. The stop lasts while git names one with its value.
	keys    []string
	pending bool
}

// keepsValue reports whether a config has a value that was stopped.
func (s *stop) keepsValue(named string) bool {
	was, is := configsOf(nil, s.targets[rollout.SoftwareConfig]).wanted, configsOf(nil, named).wanted
	return slices.Contains(s.keys, "live") && was.live == is.live || slices.Contains(s.keys, "late") && was.late == is.late
}

// turn is the task of a node. committed is when it was stored as past the point that an uncordon undoes.
type turn struct {
	began, committed time.Time
	changed          bool
}

type objection struct {
	what string
	node string
}

const (
	isExcluded = "git excludes it"
	isClosed   = "git has no window before July"
	checkFails = "the check fails"
	isRevoked  = "git does not allow singleNode"
	isDead     = "another node is dead"
)

const failedNode = "a failed node"

// stopOf returns a stop of the work of a job. Without one, the stop is of whatever git asks for.
func (h *history) stopOf(cause string, j *job) *stop {
	s := &stop{cause: cause, at: time.Now(), targets: map[rollout.Software]string{}}
	for _, d := range declared {
		s.targets[d.software] = d.in(h.git.Tree)
	}
	if j != nil && j.named != "" && j.named == s.targets[j.o.Software] {
		s.targets = map[rollout.Software]string{j.o.Software: j.named}
		if cause != failedNode { // after that, to change any value is an attempt to correct it
			s.keys = j.keys
		}
	}
	return s
}

func (h *history) noteStop(s *stop) {
	h.will.stops, h.will.mayBeSuspended = append(h.will.stops, s), true
}

// voidOrders notes that no request of a person goes on without a new one.
func (h *history) voidOrders(cause string) {
	for _, o := range h.will.orders {
		o.void = cause
	}
}

// noteCommit ends the stops whose target has changed, and notes what the policy forbids.
func (h *history) noteCommit() {
	h.will.stops = slices.DeleteFunc(h.will.stops, func(s *stop) bool {
		return slices.ContainsFunc(declared, func(d declaration) bool {
			stopped, found := s.targets[d.software]
			return found && stopped != d.in(h.git.Tree) && !s.keepsValue(d.in(h.git.Tree))
		})
	})
	policy := h.git.Tree.Nodes[0].Upgrade
	for name := range h.boxes {
		h.object(objection{isExcluded, name}, policy.Exclude == name)
	}
	h.object(objection{what: isRevoked}, !policy.SingleNode)
	open, next := policy.Windows.At(time.Now())
	h.object(objection{what: isClosed}, !open && time.Until(next) > 24*time.Hour)
}

// object notes whether an objection holds.
func (h *history) object(o objection, holds bool) {
	if !holds {
		delete(h.will.since, o)
	} else if h.will.since[o].IsZero() {
		h.will.since[o] = time.Now()
	}
}

// noteJob notes that a job begins, and returns what notes its end.
func (h *history) noteJob(j *job) func(error) {
	h.with(func() {
		h.will.job, h.will.began, h.will.active = j, time.Now(), true
		for _, b := range h.boxes {
			b.leftCordoned = b.k.Ours && (b.leftCordoned || h.isGivenUp(b, j))
		}
		o, shown := h.will.orders[tagOf(j.request)], h.will.shown[j.o.RunID]
		if o != nil && o.downgrade != nil { // a resume while it waited does not allow the daemon to undo it
			h.noteDowngrade(o)
		}
		switch {
		case o != nil && shown != nil:
			shown.boxes = slices.Concat(shown.boxes, o.plan.boxes)
		case o != nil && !j.o.Continue:
			h.will.shown[j.o.RunID] = new(o.plan)
		}
	})
	return func(err error) {
		h.with(func() {
			h.will.active = false
			h.uncordonLeft()
			failed := errors.Is(err, rollout.ErrFailed)
			h.will.mayBeSuspended = h.will.mayBeSuspended || failed
			if s := h.stopOf(failedNode, j); failed && !h.dead && (len(s.targets) == 1 || j.named == "") {
				h.noteStop(s)
			}
		})
	}
}

// isGivenUp reports whether a person has told a job to go on without a node whose turn has begun. An exclusion by git only
// counts if the node has failed after its change was ordered, and the person has confirmed a plan without it.
func (h *history) isGivenUp(b *box, j *job) bool {
	if j.request.Exclude == b.Name {
		return true
	}
	broken := h.records[b.Name].State == lifecycle.Failed && !h.will.turns[b.Name].committed.IsZero()
	return broken && h.will.orders[tagOf(j.request)] != nil && slices.Contains(j.excludedByGit, b.Name)
}

// revertsInterruptedUpgrade reports whether a turn leads back to the last confirmed version. I24 allows that after an
// interruption as after a failure.
func (h *history) revertsInterruptedUpgrade(r rollout.Record) bool {
	begun, unconfirmed := h.will.unconfirmed[h.boxes[r.Node]]
	return unconfirmed && begun.Run != r.Run && h.run.Software == rollout.SoftwareTalos && r.Target.Compare(begun.From) == 0
}

func (h *history) noteTurn(r rollout.Record) {
	h.noteAttempt(r)
	if r.Repair && (h.will.failedChange[r.Node] || h.revertsInterruptedUpgrade(r)) {
		h.will.repairRun = r.Run
	}
	if r.State == lifecycle.Upgraded {
		delete(h.will.unconfirmed, h.boxes[r.Node])
	} else if r.State == lifecycle.Rebooting && h.run.Software == rollout.SoftwareTalos {
		h.will.unconfirmed[h.boxes[r.Node]] = r
	}
	if r.Disruption == rollout.DisruptionRemoval && r.State == lifecycle.Failed {
		h.will.mayBeSuspended = true
	}
	if r.State == lifecycle.Failed || r.State == lifecycle.Upgraded {
		h.will.failedChange[r.Node] = r.State == lifecycle.Failed && (r.Config != "" || h.run.Software == rollout.SoftwareTalos)
	}
	switch t := h.will.turns[r.Node]; {
	case startsTurn(h.lastEvent()):
		h.will.turns[r.Node] = turn{began: time.Now()}
	case t.committed.IsZero() && (r.Step == "installing" || r.State == lifecycle.Upgrading):
		t.committed = time.Now()
		h.will.turns[r.Node] = t
	}
}

// judgeWill judges a call that changes a node.
func (h *history) judgeWill(call string, b *box) {
	blame := func(format string, args ...any) {
		h.blame("%s: %s of %s: %s", time.Now().Format(time.TimeOnly), call, b.Name, fmt.Sprintf(format, args...))
	}
	j, t := h.will.job, h.will.turns[b.Name]
	h.judgeStops(call, b, blame)
	if shown := h.will.shown[j.o.RunID]; shown != nil && (!slices.Contains(shown.boxes, b) || shown.software != j.o.Software || shown.target != j.o.Target) {
		blame("I16, I18: the plan that was shown has no %s for it", j.o.Software.At(j.o.Target))
	}
	if call == "PowerCycle" && !h.git.Tree.Nodes[0].Upgrade.BMCRescue {
		blame("I18: git does not allow bmcRescue")
	}
	if call == "Cordon" || t.changed {
		return
	}
	for _, o := range h.objections(b, t) {
		blame("I18: %s since %s", o.what, h.will.since[o].Format(time.TimeOnly))
	}
	t.changed = true
	h.will.turns[b.Name] = t
}

// judgeStops judges who is behind a call.
func (h *history) judgeStops(call string, b *box, blame func(string, ...any)) {
	j := h.will.job
	if o := h.will.orders[tagOf(j.request)]; o != nil {
		if o.void != "" {
			blame("I19: %s has ended the request", o.void)
		}
		if o.downgrade != nil && call == "Upgrade" && version(h.t, b.version).Compare(j.o.Target) > 0 {
			o.downgrade.pending = false
		}
		return
	}
	if runs := version(h.t, b.version); call == "Upgrade" && runs.Compare(j.o.Target) > 0 && runs.Minor != j.o.Target.Minor {
		blame("it is an automatic downgrade from %s to %s", runs, j.o.Target)
	}
	for _, s := range h.will.stops {
		if !s.pending {
			blame("I19: it is automatic work after %s at %s", s.cause, s.at.Format(time.TimeOnly))
		}
	}
}

// objections returns what forbids the first step of a turn that an uncordon cannot undo. What began after that step was
// stored does not count, because a process that continues cannot tell whether it was taken. A check cannot be asked
// between the hooks of a node, so it counts if it failed before the turn or the job began.
func (h *history) objections(b *box, t turn) []objection {
	// I24: ill health does not block a repair. The world still judges the quorum.
	record := h.records[b.Name]
	repairs := record.Repair && (h.will.failedChange[b.Name] || h.revertsInterruptedUpgrade(record))
	return slices.DeleteFunc(slices.Collect(maps.Keys(h.will.since)), func(o objection) bool {
		since := h.will.since[o]
		if !t.committed.IsZero() && !since.Before(t.committed) {
			return true
		}
		switch o.what {
		case isExcluded:
			return o.node != b.Name
		case checkFails:
			return repairs || !since.Before(t.began) && !since.Before(h.will.began)
		case isRevoked:
			return b.role != rollout.ControlPlane || len(h.controlPlanes()) > 1 || h.records[b.Name].Disruption != rollout.DisruptionReboot
		case isDead:
			return repairs || !h.countsAsDead(h.boxes[o.node], b)
		}
		return false
	})
}

// countsAsDead reports whether a node is still dead, and nobody has told the job to go on without it.
func (h *history) countsAsDead(dead, changed *box) bool {
	if dead == nil || dead == changed || !dead.away || dead.boot != h.will.died[dead] {
		return false
	}
	leftOut := slices.Concat(h.will.job.o.Exclude, h.run.Excluded, []string{h.git.Tree.Nodes[0].Upgrade.Exclude})
	return dead.Held == "" && !slices.Contains(leftOut, dead.Name)
}
