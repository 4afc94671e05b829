package components

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/talos"
)

// change is the upgrade of Kubernetes as a kind of rollout. A task upgrades one component of one node to the next stop,
// and those that go together with it. The next task always follows from what the nodes run, so nothing else has to be stored.
type change struct{ r *Runner }

// Plan asks the nodes for their components.
func (c change) Plan(ctx context.Context, seen rollout.Survey) (rollout.Plan, []rollout.Task, error) {
	s, err := c.r.withComponents(ctx, seen)
	if err != nil {
		return rollout.Plan{}, nil, err
	}
	p := c.r.plan(s)
	return p.Plan, p.tasks, nil
}

// Apply names the new image in the machine config of the node, or applies the manifests.
func (c change) Apply(ctx context.Context, w *rollout.Work) error {
	n := node{c.r, w.Record()}
	if n.component() == bootstrapManifests {
		return n.applyManifests(ctx, w)
	}
	if slices.Contains(n.parts(), talos.APIServer) || slices.Contains(n.parts(), talos.Scheduler) { // both restart the API server
		if err := n.handOverVIP(ctx, w); err != nil {
			return err
		}
	}
	for _, part := range n.parts() {
		if err := n.install(ctx, w, part); err != nil {
			return err
		}
	}
	return nil
}

// install names the new image of one component, unless the config has it already or lacks the component.
func (n node) install(ctx context.Context, w *rollout.Work, part talos.Component) error {
	var configured machine
	err := n.retry(ctx, rollout.VerdictComponent, func(ctx context.Context) (err error) {
		configured.specs, err = n.r.o.Nodes.Components(ctx, n.record.Host)
		return err
	})
	if err != nil || !configured.lags(part, n.record.Target) {
		return err
	}
	configured.wanted, configured.wantedErr = n.r.wantedImages(n.record.Node)
	for _, f := range n.r.pinFindings(configured, part, nil) { // no plan has checked a task that is resumed
		if f.Blocks == finding.ScopeRun {
			return rollout.Failure(rollout.VerdictComponent, "%s; %s", f.Text, f.Hint)
		}
	}
	if part != n.component() { // an event has named the first one
		err = w.Step(ctx, fmt.Sprintf("installing %s %s", part, n.record.Target))
	}
	if err == nil {
		err = w.Recheck(ctx)
	}
	if err != nil {
		return err
	}
	return n.retry(ctx, rollout.VerdictComponent, func(ctx context.Context) error {
		err := n.r.o.Nodes.SetComponent(ctx, n.record.Host, part, configured.imageFor(part, n.record.Target))
		if errors.Is(err, talos.ErrConfigRefused) || errors.Is(err, talos.ErrNotConfirmed) {
			return guard.Permanent(err)
		}
		return err
	})
}

// node is the node of a task.
type node struct {
	r      *Runner
	record rollout.Record
}

func (n node) component() talos.Component { return talos.Component(n.record.Component) }

// parts returns the components of the task.
func (n node) parts() []talos.Component {
	if i := slices.Index(together, n.component()); i >= 0 {
		return together[i:]
	}
	return []talos.Component{n.component()}
}

// target names the component and its new version for people.
func (n node) target() string {
	if n.component() == bootstrapManifests {
		return "the bootstrap manifests"
	}
	return fmt.Sprintf("%s %s", n.component(), n.record.Target)
}

// looksPerPoll shortens the interval of the other rollouts. A component restarts within seconds, and every node waits
// for several.
const looksPerPoll = 5

// retry calls do until it succeeds, at most for the time that a node has to become ready. The API server may have just
// restarted.
func (n node) retry(ctx context.Context, verdict rollout.Verdict, do func(context.Context) error) error {
	limits := n.r.o.Timeouts
	err := guard.Retry(ctx, time.Now().Add(limits.Verify), limits.Poll/looksPerPoll, func() error {
		ctx, cancel := context.WithTimeout(ctx, limits.Call)
		defer cancel()
		return do(ctx)
	})
	if err != nil {
		return cmp.Or(ctx.Err(), rollout.Failure(verdict, "%s: %w", n.target(), err))
	}
	return nil
}
