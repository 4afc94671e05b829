package rollout

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// node is a node that a run works on. One goroutine drives it.
type node struct {
	r      *Runner
	task   Task
	record Record
	// over is true if the task has ended in a state that may also begin one. stopped is the objection that ended it.
	over    bool
	stopped error
	// resumed is true until this process has done something to the node. Until then, the stored step may or may
	// not have had its effect.
	resumed bool
	// began is when this process gave the node its turn. ungated is true if an earlier one did, until the guards were asked.
	began   time.Time
	ungated bool
	// ordered is the image that the node may have installed in this boot. blindReboots counts its reboots without proof
	// of that.
	ordered      string
	blindReboots int
	// trial is nil until this process begins one.
	trial *trial
	// wave is nil unless its trial ends together with those of other nodes.
	wave *wave
	// probes is nil until this process has probed the node.
	probes *probes
	// problem is what the node is waited for. told is the last one that an event has named.
	problem, told string
	toldAt        time.Time
	// hasOrderedReboot means that this process has ordered the reboot that the node is in.
	hasOrderedReboot bool
}

type (
	transition = lifecycle.Transition[Record]
	handler    = lifecycle.Handler[*node, Record]
)

// State returns the state of the node.
func (n *node) State() lifecycle.State { return n.record.State }

// Ended says whether the run has nothing more to do for the node.
func (n *node) Ended() bool { return n.over || n.record.ended() }

// Enter stores the transition that a handler returned.
func (n *node) Enter(ctx context.Context, t transition) error {
	if err := n.enter(ctx, t); err != nil {
		return err
	}
	n.resumed = false
	return nil
}

func (n *node) enter(ctx context.Context, t transition) error {
	return n.update(ctx, func(r *Record) {
		r.State, r.Step, r.Message = t.State, string(t.Step), t.Message
		if t.Change != nil {
			t.Change(r)
		}
	})
}

// enterStep stores a step before its effect. The state stays the same.
func (n *node) enterStep(ctx context.Context, s step, message string, change func(*Record)) error {
	return n.enter(ctx, transition{State: n.record.State, Step: s, Message: message, Change: change})
}

// Fail ends the upgrade of the node with a reason. A cordoned node stays cordoned.
func (n *node) Fail(ctx context.Context, err error) error {
	f := &failure{verdict: VerdictUnfit, err: err}
	_ = errors.As(n.addCauses(ctx, err), &f)
	n.explainManifestFault(ctx, f)
	if err := n.noteLoss(ctx, f.verdict); err != nil {
		return err
	}
	failed := n.update(ctx, func(r *Record) {
		r.FailedIn, r.FailedStep = r.State, r.Step
		r.State, r.Step, r.Message = lifecycle.Failed, "", string(f.verdict)
		r.Verdict = f.verdict
		r.Error = f.err.Error()
		r.Reverted = errors.Is(f.err, ErrReverted)
		r.Hint = f.chooseHint(*r).For(advice.Subject{Cluster: r.Cluster, Node: r.Node, Host: r.Host}) + r.repairHint()
	})
	if failed != nil || !n.record.Cordoned || n.r.o.NoDrain {
		return failed
	}
	// The Node object gets the reason for people who look there. The record has it in any case.
	if _, err := n.r.o.Kubernetes.Cordon(ctx, n.record.KubernetesName, n.record.Run, string(f.verdict)); err != nil {
		n.r.o.Log.Warn("cannot write the reason to the Node object", "node", n.record.Node, "error", err)
	}
	return nil
}

// retry returns a failed node to the state where --continue resumes.
func (n *node) retry(ctx context.Context) error {
	r := n.record
	state, at := r.FailedIn, step(r.FailedStep)
	if resume := remedies[r.Verdict].resume; resume != "" {
		state, at = resume, stepNone
	}
	switch {
	case r.Disruption == DisruptionNone, r.Disruption == DisruptionTrial:
		state, at = lifecycle.Gated, step(r.Component)
	case r.Verdict == VerdictNeverRebooted && r.API == talos.Legacy, r.Verdict == VerdictUnanswered && r.FailedStep == string(stepInstalling):
		// Only the node shows whether the order has written the disk. It may have, so a revert must not give the node back.
		state, at = lifecycle.Drained, stepInstalling
	case (r.Verdict == VerdictWrongVersion || r.Verdict == VerdictWrongSchematic) && n.r.o.Software.kind().Version != kinds.TalosVersion:
		state, at = lifecycle.Verifying, stepNone
		n.acceptRunning(ctx)
	case state == lifecycle.Rebooting:
		at = stepOrdered
	}
	return n.enter(ctx, transition{State: state, Step: at, Message: "resuming the " + n.r.o.Software.kind().Noun, Change: func(r *Record) {
		r.Repeated = r.Repeated || r.FailedIn == lifecycle.Rebooting || r.FailedIn == lifecycle.Verifying && r.Disruption == DisruptionReboot
		r.Staged = r.Staged || r.API == talos.Legacy && state == lifecycle.Drained && (r.FailedIn == lifecycle.Rebooting || r.FailedIn == lifecycle.Verifying)
		r.FailedIn, r.FailedStep, r.Rescued = "", "", false
		// The node may no longer run the version that it booted from the network, so it boots from there again.
		r.NetBooted = r.NetBooted && state != lifecycle.Drained
	}})
}

// acceptRunning is for a rollout that installs no Talos, so that no further reboot would bring the former one back. An
// abandoned upgrade may have left another one on the disk.
func (n *node) acceptRunning(ctx context.Context) {
	seen := n.r.inspect(ctx, n.record.Host)
	if runs, err := release.ParseVersion(seen.Version); err == nil {
		n.record.From, n.record.Target, n.record.Schematic = runs, runs, seen.Schematic
	}
}

// update stores a changed record together with its event.
func (n *node) update(ctx context.Context, change func(*Record)) error {
	before, record := n.record, n.record
	record.Error, record.Hint, record.Verdict = "", "", ""
	change(&record)
	switch {
	case record.State == lifecycle.Failed, record.State == lifecycle.Upgraded:
		record.Failure = ""
	case before.State == lifecycle.Failed:
		record.Failure = before.Error
	}
	switch {
	case record.State == lifecycle.Upgraded, record.State == lifecycle.Pending:
		record.Fallback = ""
	case record.Image != "" && (record.State == lifecycle.Upgrading || record.State == lifecycle.Rebooting):
		record.Fallback = cmp.Or(record.Fallback, record.From.String())
	}
	now := time.Now()
	if record.State != before.State {
		record.Since = now
	}
	event := store.Event{
		Time: now.UTC(), Run: record.Run, Cluster: record.Cluster, Node: record.Node,
		State: string(record.State), Previous: string(before.State), Message: record.Message, Error: record.Error, Hint: record.Hint,
	}
	return lifecycle.Commit(event,
		func(e store.Event) error { return n.r.o.Store.Record(context.WithoutCancel(ctx), record, e) },
		func() {
			n.record = record
			n.r.track(record)
		},
		n.r.o.Publish)
}
