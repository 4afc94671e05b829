package upgrade

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/safety/guard"
)

// Custom contains the checks and hooks that the user has added.
type Custom interface {
	// Look runs the checks for nodes that are about to be upgraded, or have just been upgraded.
	Look(ctx context.Context, nodes []string) []Checked
	// Around names the hooks around a node, in their order. With an empty name, it returns those around the
	// upgrade.
	Around(node string) []string
	// Before and After run one step of a hook. A step may run more than once.
	Before(ctx context.Context, hook, node string) error
	After(ctx context.Context, hook, node string) error
}

// Checked is the result of a check.
type Checked struct {
	Check string
	// Err says why the check fails. It is nil if the check passes.
	Err error
	// Patience is how long a run waits until the check passes.
	Patience time.Duration
}

// Finding describes the result for a plan.
func (c Checked) Finding() Finding {
	if c.Err == nil {
		return Find(CodeCheckPassed, "", "the check %s passes", c.Check)
	}
	return Find(CodeCheckFailed, "", "the check %s does not pass: %v", c.Check, c.Err)
}

// checkFindings runs the checks for a plan. A failed check is only a note there, because a run waits for it.
func (r *Runner) checkFindings(ctx context.Context, plan Plan) []Finding {
	if len(plan.tasks) == 0 || plan.Repairs() {
		return nil
	}
	var found []Finding
	for _, c := range r.o.Custom.Look(ctx, namesOf(recordsOf((&rollout{Runner: r}).choose(plan)))) {
		f := c.Finding()
		if c.Err != nil {
			f.Blocks, f.Text = ScopeNote, fmt.Sprintf("%s; a run waits up to %s for it", f.Text, c.Patience)
		}
		found = append(found, f)
	}
	return found
}

// awaitChecks waits until the user's checks pass for some nodes. It returns the failed checks when the patience of
// one is over. The patience is counted from since, and only while no other node is unavailable.
func (r *Runner) awaitChecks(ctx context.Context, since time.Time, nodes []Record) (found []Finding, waited bool, err error) {
	waited, err = guard.Wait{
		Since: since, Poll: r.o.Timeouts.Poll,
		OthersAway: func() bool { return r.othersUnavailable(namesOf(nodes)) },
		Tell:       func(message string) error { return r.announce(ctx, nodes, message) },
		Look: func(ctx context.Context) (obstacles []guard.Obstacle, _ error) {
			found = nil
			for _, c := range r.failedChecks(ctx, nodes) {
				found, obstacles = append(found, c.Finding()), append(obstacles, guard.Obstacle{Text: c.Finding().Text, Patience: c.Patience})
			}
			return obstacles, nil
		},
	}.Await(ctx)
	if err != nil || len(found) == 0 {
		return nil, waited, err
	}
	return found, waited, r.hold(ctx, nodes, found[0])
}

// failedChecks runs the user's checks once.
func (r *Runner) failedChecks(ctx context.Context, nodes []Record) []Checked {
	return slices.DeleteFunc(r.o.Custom.Look(ctx, namesOf(nodes)), func(c Checked) bool { return c.Err == nil })
}

func namesOf(nodes []Record) []string {
	names := make([]string, 0, len(nodes))
	for _, n := range nodes {
		names = append(names, n.Node)
	}
	return names
}

// checkAfter waits until the user's checks pass after the upgrade of the node.
func (n *node) checkAfter(ctx context.Context) error {
	n.r.rest(n.record.Node)
	found, _, err := n.r.awaitChecks(ctx, time.Now(), []Record{n.record})
	if err == nil && len(found) > 0 {
		err = Failure(VerdictUnfit, "the change was applied, but %s", textOf(found))
	}
	return err
}

// noCustom is for clusters without checks and hooks of the user.
type noCustom struct{}

func (noCustom) Look(context.Context, []string) []Checked     { return nil }
func (noCustom) Around(string) []string                       { return nil }
func (noCustom) Before(context.Context, string, string) error { return nil }
func (noCustom) After(context.Context, string, string) error  { return nil }
