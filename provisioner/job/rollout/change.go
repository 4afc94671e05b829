package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Change is a kind of rollout. It says what is done to the nodes, and the loop in rollout.go decides when. A kind cannot
// forget a guard, because it calls none (I17).
type Change interface {
	// Plan compares a survey with what should be. It returns the plan for people, and the tasks that are left, in their
	// order. It changes nothing, and may be called by several goroutines.
	Plan(ctx context.Context, s Survey) (Plan, []Task, error)
	// Apply changes a node. It is called again after an interruption, so it observes the node before an order that
	// must not be repeated.
	Apply(ctx context.Context, w *Work) error
	// Verify waits until the node reports the change.
	Verify(ctx context.Context, w *Work) error
}

// Task is one turn of one node.
type Task struct {
	// Record is the first record of the turn. Its Message says what the turn does.
	Record Record
	// Group is the same for tasks that may run at the same time. A task without a group runs alone.
	Group string
	// Chassis is as in Member. Two tasks of one chassis never run at the same time.
	Chassis string
	// Pulls are ordered before the first task of the plan begins.
	Pulls []Pull
	// Dead is true if the machine does no work. Windows, checks and hooks protect work, so they do not delay the task.
	Dead bool
	// Losses are what the task destroys on the machine.
	Losses []approval.Loss

	// wave is how many tasks of its group begin together, and are confirmed or rolled back together. 0 means no wave.
	wave int
	// proven is true if a node of the same role has kept the same change.
	proven bool
}

// Disruption is what a task means for the work of its node.
type Disruption string

// The disruptions. The records of the first releases have none, and are those of a reboot.
const (
	DisruptionReboot  Disruption = ""        // the node is drained, rebooted and uncordoned
	DisruptionNone    Disruption = "none"    // the node keeps its pods
	DisruptionTrial   Disruption = "trial"   // the node keeps its pods, and undoes the change unless it stays healthy
	DisruptionRemoval Disruption = "removal" // the node is drained, and does not come back
)

// Work is a task in progress.
type Work struct {
	n *node
	// next replaces the transition that usually follows Apply.
	next *transition
	// objection is the result of Recheck.
	objection error
}

// Record returns the record of the node.
func (w *Work) Record() Record { return w.n.record }

// Step stores and publishes what is done next.
func (w *Work) Step(ctx context.Context, message string) error {
	return w.n.enterStep(ctx, lifecycle.Step(w.n.record.Step), message, nil)
}

// Recheck returns an error if the node was held, or its change withdrawn, since Apply began. Apply returns that error.
func (w *Work) Recheck(ctx context.Context) error {
	w.objection = w.n.objection(ctx)
	return w.objection
}

// MayDestroy returns an error unless the approved plan names all the losses of the next step (I16).
func (w *Work) MayDestroy(losses []approval.Loss) error { return w.n.mayFinish(losses) }

// kind returns the row of the table of kinds.
func (s Software) kind() kinds.Kind { return kinds.Of(s) }

// fill completes a text of that table for the node.
func (r Record) fill(text string) string {
	return kinds.Fill(text, "{from}", r.From.String(), "{to}", r.Target.String())
}

// checks returns what a plan checks of each node.
func (s Software) checks() []nodeCheck {
	if checks, special := map[Software][]nodeCheck{SoftwareReboot: rebootChecks, SoftwareConfig: configChecks, SoftwareDefrag: defragChecks}[s]; special {
		return checks
	}
	return nodeChecks
}

// change returns the kind of the run. A newer program may have stored a run of a kind that this one does not know.
func (r *Runner) change() (Change, error) {
	_, known := kinds.Find(string(r.o.Software))
	switch {
	case known && r.o.Change != nil:
		return r.o.Change, nil
	case r.o.Software == SoftwareTalos:
		return talosUpgrade{r}, nil
	case r.o.Software == SoftwareReboot:
		return rollingReboot{r}, nil
	case r.o.Software == SoftwareDefrag:
		return defragmentation{r}, nil
	case r.o.Software == SoftwareConfig && r.o.Configs != nil:
		return configChange{r, &survivors{counts: map[string]int{}}}, nil
	}
	return nil, fmt.Errorf("this version of provision does not support a rollout of kind %q: continue it with the version that started it, or end it with --abandon", string(r.o.Software))
}

// GroupOf returns the group of a node's task. Only workers with the same label may share a stage, such as a stop.
// Canaries, repairs and control planes run alone.
func (r *Runner) GroupOf(m Machine, stage string) string {
	if m.Running.Role != Worker || m.repair || slices.Contains(r.o.Canary, m.Name) {
		return ""
	}
	return stage + " " + m.Labels[r.o.OrderLabel]
}
