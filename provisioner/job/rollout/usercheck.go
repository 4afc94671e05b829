package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// checkFindings runs the checks for a plan. A failed check is only a note there, because a run waits for it.
func (r *Runner) checkFindings(ctx context.Context, plan Plan) []finding.Finding {
	if len(plan.tasks) == 0 || plan.Repairs() {
		return nil
	}
	var found []finding.Finding
	for _, c := range r.o.Custom.Look(ctx, namesOf(recordsOf((&rollout{Runner: r}).choose(plan)))) {
		f := c.Finding()
		if c.Err != nil {
			f.Blocks, f.Text = finding.ScopeNote, fmt.Sprintf("%s; a run waits up to %s for it", f.Text, c.Patience)
		}
		found = append(found, f)
	}
	return found
}

// obstacle is a failing check, or storage that has not recovered.
type obstacle struct {
	finding  finding.Finding
	patience time.Duration
	// left is as in guard.Obstacle.
	left int
}

// findObstacles runs the user's checks once, and asks the storage if a node goes down.
func (r *Runner) findObstacles(ctx context.Context, nodes []Record, withStorage bool) (found []obstacle) {
	for _, c := range r.o.Custom.Look(ctx, namesOf(nodes)) {
		if c.Err != nil {
			found = append(found, obstacle{finding: c.Finding(), patience: c.Patience})
		}
	}
	if !withStorage || !slices.ContainsFunc(nodes, Record.needsStorage) {
		return found
	}

	if degraded := r.findStorageObstacle(ctx); degraded != nil {
		found = append(found, *degraded)
	}

	return found
}

// awaitChecks waits until some nodes may begin their turns. It returns the obstacles when the patience of one is over.
func (r *Runner) awaitChecks(ctx context.Context, since time.Time, nodes []Record) (found []finding.Finding, waited bool, err error) {
	tell := func(message string) error { return r.announce(ctx, nodes, message) }
	found, waited, err = r.awaitObstacles(ctx, guard.Wait{Since: since, Tell: tell}, nodes, true)
	if err != nil || len(found) == 0 {
		return nil, waited, err
	}

	return found, waited, r.hold(ctx, nodes, found[0])
}

// awaitObstacles only counts the patience while no other node is unavailable.
func (r *Runner) awaitObstacles(ctx context.Context, w guard.Wait, nodes []Record, withStorage bool) (found []finding.Finding, waited bool, err error) {
	w.Poll = r.o.Timeouts.Poll
	w.OthersAway = func() bool { return r.othersUnavailable(namesOf(nodes)) }
	w.Look = func(ctx context.Context) (obstacles []guard.Obstacle, _ error) {
		found = nil
		for _, o := range r.findObstacles(ctx, nodes, withStorage) {
			found = append(found, o.finding)
			obstacles = append(obstacles, guard.Obstacle{Text: o.finding.Text, Patience: o.patience, Left: o.left})
		}

		return obstacles, nil
	}

	waited, err = w.Await(ctx)

	return found, waited, err
}

func namesOf(nodes []Record) []string {
	names := make([]string, 0, len(nodes))
	for _, n := range nodes {
		names = append(names, n.Node)
	}
	return names
}

// checkAfter waits until the user's checks pass after the upgrade of the node, and its data has recovered.
func (n *node) checkAfter(ctx context.Context) error {
	n.r.rest(n.record.Node)
	tell := func(message string) error {
		defer n.r.rest(n.record.Node)

		return n.enterStep(ctx, step(n.record.Step), message, nil)
	}

	found, _, err := n.r.awaitObstacles(ctx, guard.Wait{Since: time.Now(), Tell: tell}, []Record{n.record}, !n.r.o.NoWorkloadWait)
	switch {
	case err != nil || len(found) == 0:
		return err
	case found[0].Code == finding.CodeStorageDegraded:
		return Failure(VerdictStorage, "%s", textOf(found))
	}

	return Failure(VerdictUnfit, "the change was applied, but %s", textOf(found))
}

// noCustom is for clusters without checks and hooks of the user.
type noCustom struct{}

func (noCustom) Look(context.Context, []string) []guard.Checked { return nil }
func (noCustom) ListChecks() maintenance.Checks                 { return nil }
func (noCustom) Around(string) []string                         { return nil }
func (noCustom) Before(context.Context, string, string) error   { return nil }
func (noCustom) After(context.Context, string, string) error    { return nil }
