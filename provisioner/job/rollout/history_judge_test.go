package rollout_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file judges a history. The world itself blames a lost quorum, a broken budget, a closed window and a missing hook.

// named says whether git names the target of the upgrade. It is true for a kind without a target.
func (h *history) named(r rollout.Record) bool {
	d, found := declarationOf(h.run.Software)
	return !found || !h.run.Follows || d.in(h.git.Tree) == cmp.Or(h.run.Target.String(), r.Config)
}

func (h *history) noteRecord(r rollout.Record) {
	h.noteTurn(r)
	switch {
	case startsTurn(h.lastEvent()):
		h.ordered[r.Node] = false
	case h.named(r) && r.Disruption != rollout.DisruptionTrial && (r.Step == "installing" || r.State == lifecycle.Upgrading):
		h.ordered[r.Node] = true
	}
}

// judgeCall looks at each call that changes a node. where is its address, or its name here or in Kubernetes.
func (h *history) judgeCall(call, where string) {
	if !slices.Contains(changes, call) && call != "PowerCycle" {
		return
	}
	h.changed = time.Now()
	b := h.at(where)
	if b == nil {
		b = kube{h.world}.box(where)
	}
	if b == nil || call == "Cordon" && b.k.Unschedulable { // only the reason of the cordon changes
		return
	}
	if h.locked != removalHolder {
		h.judgeWill(call, b)
	}
	if b.Held != "" {
		h.blame("%s: %s of %s, which is held", time.Now().Format(time.TimeOnly), call, b.Name)
	}
	if h.locked != removalHolder && !h.named(h.records[b.Name]) && !h.ordered[b.Name] {
		h.blame("%s: %s of %s for %s, which git does not name", time.Now().Format(time.TimeOnly), call, b.Name, h.run.Software.At(h.run.Target))
	}
}

// difference is a part of a node that runs something else than git names.
type difference struct {
	node        string
	software    rollout.Software
	runs, named string
}

func (h *history) differences() (all []difference) {
	for _, name := range slices.Sorted(maps.Keys(h.boxes)) {
		for _, d := range declared {
			for _, runs := range d.runs(h.boxes[name]) {
				if named := d.in(h.git.Tree); runs != named {
					all = append(all, difference{name, d.software, runs, named})
				}
			}
		}
	}
	return slices.Compact(all)
}

// reasons are all that may keep a cluster without faults from git. says is in the daemon's event about each.
var reasons = []struct {
	says  string
	holds func(*history, difference) bool
}{
	{"mei holds it", func(h *history, _ difference) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(h.boxes)), func(b *box) bool { return b.Held != "" })
	}},
	{string(finding.CodeControlPlaneLeftOut), func(h *history, _ difference) bool {
		return slices.ContainsFunc(h.controlPlanes(), func(b *box) bool { return b.Held != "" })
	}},
	{"budgets.rebootsPerDay", func(h *history, _ difference) bool { return h.mayBeOutOfReboots() }},
	{"provision resume", func(h *history, _ difference) bool { return h.will.mayBeSuspended }},
	{"provision resume", func(h *history, _ difference) bool { return h.unfinished() && h.run.Stopped != "" }},
	{"downgrade)", func(h *history, d difference) bool {
		return d.software != rollout.SoftwareConfig && version(h.t, d.runs).Compare(version(h.t, d.named)) > 0
	}},
	{string(finding.CodeUnbooted), func(h *history, d difference) bool {
		return d.software == rollout.SoftwareTalos && h.boxes[d.node].staged != ""
	}},
	{string(finding.CodeTalosUnsupported), func(h *history, d difference) bool {
		return d.software == rollout.SoftwareKubernetes && rollout.RunsKubernetes(version(h.t, h.boxes[d.node].version), d.named) != nil
	}},
}

// judgeReasons demands that the daemon's last word about a cluster that differs from git gives a reason that is true.
func (h *history) judgeReasons() {
	differences, last := h.differences(), store.Event{}
	if told := slices.DeleteFunc(h.told(), func(e store.Event) bool { return e.Cluster != h.o.Cluster }); len(told) > 0 {
		last = told[len(told)-1]
	}
	for _, r := range reasons {
		if strings.Contains(last.Message+last.Error+last.Hint, r.says) && slices.ContainsFunc(differences, func(d difference) bool { return r.holds(h, d) }) {
			return
		}
	}
	if len(differences) > 0 {
		h.t.Errorf("the cluster differs from git, and the daemon's last word is %q %q: %v", last.Message, last.Error, differences)
	}
}

// judgeEnd is for a cluster that has no reason left to differ.
func (h *history) judgeEnd() {
	if differences := h.differences(); len(differences) > 0 || h.unfinished() || h.isLeaving() {
		h.t.Errorf("the cluster does not reach git: %v; the run is %+v", differences, h.run)
	}
	for name, b := range h.boxes {
		if b.k.Ours {
			h.t.Errorf("%s is left cordoned", name)
		}
	}
	if left := h.habits.left(); len(left) > 0 {
		h.t.Errorf("the hooks %q were begun and not ended", left)
	}
	h.sound()
}

// told returns the daemon's own events.
func (h *history) told() (events []store.Event) {
	err := h.state.EventsAfter(0, func(_ uint64, e store.Event) bool {
		if e.Node == "" {
			events = append(events, e)
		}
		return true
	})
	if err != nil {
		h.t.Error(err)
	}
	return events
}

// report prints a history that has failed.
func (h *history) report() {
	if !h.t.Failed() {
		return
	}
	all := slices.Concat(h.diary, h.events, h.told())
	slices.SortStableFunc(all, func(a, b store.Event) int { return a.Time.Compare(b.Time) })
	for _, e := range all {
		h.t.Log(e.Time.Format(time.TimeOnly), e.Run, e.Node, e.State, e.Message, e.Error)
	}
}
