package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// rollout is the one loop that changes running nodes, for the part of a run that one process carries out. Only the
// goroutine of the loop uses it.
type rollout struct {
	*Runner
	hooksBegun bool // those around the whole run
	// running are the tasks in progress, by node. ended gets the end of each.
	running map[string]Task
	ended   chan outcome
	// finished are the tasks that this process has finished.
	finished map[taskKey]bool
	meter    api.Meter
}

// outcome is how the task of a node ended. An error ends the run.
type outcome struct {
	record Record
	err    error
}

type taskKey struct {
	node, component, config string
	target                  release.Version
}

func keyOf(r Record) taskKey { return taskKey{r.Node, r.Component, r.Config, r.Target} }

// rollOut carries out every task. It first finishes those that an earlier process has begun, and only repairs come before
// that. Before each further task it makes a new plan, because nodes come and go, and another member may lead etcd.
func (e *rollout) rollOut(ctx context.Context) ([]finding.Finding, error) {
	for repairing := true; ; {
		if repairing {
			var err error
			if repairing, err = e.resume(ctx); err != nil {
				return nil, err
			}
		}
		plan, err := e.awaitTurn(ctx)
		switch {
		case err != nil:
			return nil, err
		case repairing && !plan.Repairs(): // the cluster has changed between the two plans
			continue
		case len(plan.tasks) == 0:
			return e.conclude(ctx, plan)
		}
		err = e.admit(ctx, plan, e.choose(plan))
		if err := e.keepFilled(ctx, plan.tasks[0].Group != "" && plan.tasks[0].wave == 0, err); err != nil {
			return nil, err
		}
	}
}

// awaitTurn waits until everything is ready for the next tasks: the cluster is healthy, the images are pulled, and the
// user's checks pass. If it had to wait for a check, it looks at everything again.
func (e *rollout) awaitTurn(ctx context.Context) (Plan, error) {
	var since time.Time
	for {
		plan, err := e.gate(ctx)
		if err != nil || len(plan.tasks) == 0 || plan.tasks[0].Dead {
			return plan, err
		}
		var pulls []Pull
		for _, t := range plan.tasks {
			pulls = append(pulls, t.Pulls...)
		}
		if plan.Repairs() { // another node may be unable to pull until then
			return plan, e.pullAhead(ctx, slices.DeleteFunc(pulls, func(p Pull) bool { return p.Node != plan.tasks[0].Record.Node }))
		}
		if err := e.pullAhead(ctx, pulls); err != nil {
			return plan, err
		}
		probed := e.probeWorkers(ctx, plan)
		if probed && len(e.choose(plan)) > 1 { // if one of them has died meanwhile, the others would take that for its turn
			continue
		}
		if since.IsZero() {
			since = time.Now()
		}
		found, waited, err := e.awaitChecks(ctx, since, recordsOf(e.choose(plan)))
		switch {
		case err != nil:
			return plan, err
		case len(found) > 0:
			return plan, Parked(e.o.Cluster, found)
		case !waited:
			return plan, nil
		}
	}
}

// choose returns the tasks of a plan that may begin beside those that run.
func (e *rollout) choose(plan Plan) []Task {
	taken := slices.Collect(maps.Values(e.running))
	before := len(taken)
	for _, t := range plan.tasks {
		if len(taken) >= cmp.Or(plan.tasks[0].wave, max(e.o.MaxUnavailable.Of(plan.Workers()), 1)) {
			break
		}
		if len(taken) > 0 && (t.Group == "" || t.Group != taken[0].Group) {
			break
		}
		if !slices.ContainsFunc(taken, func(o Task) bool { return o.Record.Node == t.Record.Node || o.Chassis != "" && o.Chassis == t.Chassis }) {
			taken = append(taken, t)
		}
	}
	return taken[before:]
}

func recordsOf(tasks []Task) []Record {
	records := make([]Record, 0, len(tasks))
	for _, t := range tasks {
		records = append(records, t.Record)
	}
	return records
}

// keepFilled returns when no task runs. If refill is true, the next task of the same group begins as soon as a place
// is free and the guards pass. After an error, no task begins, and those that run are finished.
func (e *rollout) keepFilled(ctx context.Context, refill bool, err error) error {
	var again <-chan time.Time
	for len(e.running) > 0 {
		select {
		case o := <-e.ended:
			delete(e.running, o.record.Node)
			e.finished[keyOf(o.record)] = o.record.State != lifecycle.Held && o.record.State != lifecycle.Pending && o.err == nil
			if err == nil || errors.Is(o.err, ErrFailed) && !errors.Is(err, ErrFailed) {
				err = o.err
			}
		case <-again:
		}
		again = nil
		if err != nil || !refill || len(e.running) == 0 {
			continue
		}
		var waits bool
		if waits, err = e.fill(ctx); waits {
			again = time.After(e.o.Timeouts.Poll)
		}
	}
	return err
}

// fill begins the tasks for which a place is free. It looks at each guard once, and reports whether one made a task wait.
// What does not pass by itself is found again when no task runs.
func (e *rollout) fill(ctx context.Context) (waits bool, err error) {
	plan, err := e.planNext(ctx)
	if err != nil {
		return false, err
	}
	tasks := e.choose(plan)
	if len(tasks) == 0 || tasks[0].wave > 0 { // a wave begins when no task runs
		return false, nil
	}
	if len(plan.Blocked()) > 0 || len(e.health(ctx, plan.survey)) > 0 || len(e.findObstacles(ctx, recordsOf(tasks), true)) > 0 {
		return true, nil
	}
	if e.hasFailed() { // while the guards were asked
		return false, nil
	}
	return false, e.admit(ctx, plan, tasks)
}

// admit stores that some tasks begin, and starts them.
func (e *rollout) admit(ctx context.Context, plan Plan, tasks []Task) error {
	approved := e.currentRun().Approved
	if approved == nil { // the caller has not asked for a plan, so the first one that passed the gate counts
		approved = e.approve(plan, e.currentRun())
	}
	for _, t := range tasks {
		if err := e.mayBegin(ctx, t); err != nil { // the pulls and the checks may have taken long
			return err
		}
		old := e.recordOf(t.Record.Node)
		if e.finished[keyOf(t.Record)] || old.State == lifecycle.Upgraded && keyOf(old) == keyOf(t.Record) {
			return fmt.Errorf("cluster %s: %w: this run finished %s at %s, but the node needs the change again and runs %s; find out what is changing it", e.o.Cluster, ErrParked, old.Node, t.Record.Target, t.Record.From)
		}
	}
	left := e.estimate(plan, *approved, tasks)
	if err := e.saveRun(ctx, func(run *Run) { run.Approved, run.Remaining = approved, left }); err != nil {
		return err
	}
	if err := e.tellSkips(ctx); err != nil {
		return err
	}
	if err := e.snapshotEtcd(ctx, tasks[0]); err != nil {
		return err
	}
	batch, together := make([]*node, 0, len(tasks)), newWave(tasks)
	for _, t := range tasks {
		n := &node{r: e.Runner, task: t, record: t.Record, began: time.Now(), wave: together}
		if err := n.enter(ctx, transition{State: lifecycle.Gated, Message: "starting: " + t.Record.Message}); err != nil {
			return err
		}
		batch = append(batch, n)
	}
	return e.start(ctx, batch)
}

// start runs the steps "before" of the hooks, and then drives each node in a goroutine of its own.
func (e *rollout) start(ctx context.Context, batch []*node) error {
	if err := e.beforeBatch(ctx, batch); err != nil {
		return err
	}
	for _, n := range batch {
		e.running[n.record.Node] = n.task
		go func() {
			err := lifecycle.Drive(ctx, n, courses[n.record.Disruption])
			e.rest(n.record.Node)
			n.wave.leave(n.record.Node, n.record.State == lifecycle.Failed)
			if err == nil {
				err = errors.Join(e.Ended(ctx, []Record{n.record}), n.stopped)
			}
			e.ended <- outcome{n.record, err}
		}()
	}
	return nil
}

// finishBegun finishes the chosen tasks that an earlier process has begun.
func (e *rollout) finishBegun(ctx context.Context, chosen func(Record) bool) error {
	var begun []*node
	for _, record := range slices.DeleteFunc(e.records(), func(r Record) bool { return !chosen(r) }) {
		if record.touched() && !slices.Contains(e.o.Exclude, record.Node) {
			begun = append(begun, &node{r: e.Runner, task: Task{Record: record}, record: record, resumed: true, ungated: true})
			continue
		}
		// The node stays as it is, but a hook around it may have begun.
		if _, err := e.runAfterHooks(ctx, record.Node); err != nil {
			return err
		}
	}
	var members []Member
	if len(begun) > 0 { // the guards must know the role of every node
		s, err := e.Survey(ctx)
		if err == nil {
			err = e.adoptOptions(s, begun)
		}
		if err != nil {
			return err
		}
		for _, m := range s.Machines {
			members = append(members, m.Member)
		}
	}
	for _, n := range begun {
		if err := e.requireNotHeld(ctx, n.record.Node); err != nil {
			return err
		}
	}
	batches := [][]*node{nil} // the workers together, and never two control planes at the same time
	for _, n := range begun {
		if err := n.reenter(ctx, members); err != nil {
			return err
		}
		if n.record.Role == ControlPlane {
			batches = append(batches, []*node{n})
			continue
		}
		batches[0] = append(batches[0], n)
	}
	for _, batch := range batches {
		if err := e.keepFilled(ctx, false, e.start(ctx, batch)); err != nil {
			return err
		}
	}
	return nil
}

// conclude ends the run when no task is left. It stores why the remaining nodes were held.
func (e *rollout) conclude(ctx context.Context, plan Plan) ([]finding.Finding, error) {
	if e.currentRun().preempted() != nil && plan.Has(ActionHold) { // the record of a held node replaces that of the stopped run
		if err := e.saveRun(ctx, func(*Run) {}); err != nil {
			return nil, err
		}
	}
	var found []finding.Finding
	for _, p := range plan.Nodes {
		n := &node{r: e.Runner, record: e.recordOf(p.Node)}
		var err error
		switch old := n.record; {
		case p.Action == ActionDone && old.State == lifecycle.Gated && (old.Disruption == DisruptionNone || old.More): // it expected a further task
			err = n.enter(ctx, n.upgraded())
		case p.Action != ActionHold, old.State == lifecycle.Upgraded && (old.Target == e.o.Target || e.o.Target == release.Version{}): // it was held afterwards
		default:
			reasons := blocking(p.Findings, finding.ScopeNode)
			found = append(found, reasons...)
			n.record = Record{
				Cluster: e.o.Cluster, Node: p.Node, Run: e.runID(), Host: p.Host, Role: p.Role, State: lifecycle.Pending, Since: time.Now().UTC(),
				From: p.Version, Target: e.o.Target, Schematic: p.TargetSchematic,
			}
			err = n.enter(ctx, heldFor(reasons))
		}
		if err != nil {
			return found, err
		}
	}
	if len(found) > 0 {
		return found, fmt.Errorf("cluster %s: %w: %s", e.o.Cluster, ErrHeld, textOf(found))
	}
	return nil, nil
}

// heldFor returns the transition of a node that is left as it is.
func heldFor(reasons []finding.Finding) transition {
	return transition{State: lifecycle.Held, Message: textOf(reasons), Change: func(r *Record) {
		r.Error, r.Hint, r.ForHold = reasons[0].Text, reasons[0].Hint, reasons[0].Code == finding.CodeHeld
	}}
}
