package remove

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// removalChange is a removal as a kind of rollout. It has one task, for which the loop cordons and drains.
type removalChange struct {
	r *Removal
	// planned is what the last plan has observed. done is true after the last step.
	planned situation
	done    bool
}

// Plan refuses at once, because the person who waits for a removal can do more about a finding than a gate.
func (c *removalChange) Plan(ctx context.Context, _ rollout.Survey) (rollout.Plan, []rollout.Task, error) {
	r, empty := c.r, rollout.Plan{Cluster: c.r.node.Cluster, Software: c.r.u.Software}
	if c.done {
		return empty, nil, nil
	}
	plan, err := r.Plan(ctx)
	if err == nil {
		err = r.live.NoteInstalled(r.id)
	}
	if err != nil {
		return empty, nil, err
	}
	if refused := plan.Refused(); len(refused) > 0 {
		return empty, nil, live.Refused("refused, and nothing was touched: " + cluster.Codes(refused))
	}
	s := plan.observed
	if r.Digest != "" && r.Digest != plan.Digest() {
		return empty, nil, live.Refused("the plan has changed since it was confirmed, and nothing was wiped: review the plan again")
	}
	if err := r.notePending(s.disks.all); err != nil {
		return empty, nil, err
	}
	c.planned = s
	record := rollout.Record{
		Cluster: r.node.Cluster, Node: r.node.Name, Run: r.id, Host: s.Host, Role: s.Running.Role, State: lifecycle.Pending,
		Disruption: rollout.DisruptionRemoval, Message: plan.Steps[0],
	}
	if s.drains() {
		record.KubernetesName = s.object.Name
	}
	if s.Etcd.Member == observation.Yes {
		record.Role = rollout.ControlPlane
	}
	return empty, []rollout.Task{{Record: record, Dead: !s.alive(), Losses: r.lossesOf(s.Machine, s.disks.all)}}, nil
}

// Apply takes the steps after the drain. Each one asks the preflight for its own permit.
func (c *removalChange) Apply(ctx context.Context, w *rollout.Work) error {
	c.planned.work = w
	steps := c.r.steps(c.planned)
	for i, step := range steps {
		if step.do == nil {
			continue
		}
		if err := w.Step(ctx, fmt.Sprintf("%s (step %d of %d)", step.what, i+1, len(steps))); err != nil {
			return err
		}
		if err := step.do(ctx, c.planned); err != nil {
			c.r.failure = fmt.Errorf("%s: %s: %w", c.r.node.Name, step.what, err)
			return rollout.Failure(rollout.VerdictRemoval, "%s: %w", step.what, err)
		}
	}
	c.done = true
	return nil
}

// Verify has nothing to add, because each step waits for its effect.
func (*removalChange) Verify(context.Context, *rollout.Work) error { return nil }

// member returns the one node that the loop looks at. The hold that the removal itself sets does not stop it.
func (r *Removal) member(ctx context.Context) ([]rollout.Member, error) {
	members, err := r.u.ListMembers(ctx)
	if err != nil || r.Dead {
		return nil, err
	}
	machine, err := machines.At(r.live.State, r.node)
	removed := machine.Hold != nil && machine.Hold.Removed
	return slices.DeleteFunc(members, func(m rollout.Member) bool { return m.Name != r.node.Name || removed }), err
}

// ended returns the error of a removal from that of its rollout.
func (r *Removal) ended(result rollout.Result, err error) error {
	if cause := context.Cause(r.u.Ctx); err != nil && cause != nil && !errors.Is(cause, context.Canceled) {
		return fmt.Errorf("%s: %w", r.node.Name, cause)
	}
	switch {
	case !errors.Is(err, rollout.ErrFailed):
		return err
	case r.failure != nil:
		return r.failure
	}
	n := result.Nodes[0]
	return fmt.Errorf("%s: %s; nothing else was done to it: run this again, or keep the node with `%s`", n.Node, n.Error, kinds.GiveUpCommand(r.node.Cluster, r.RunID()))
}

// removalStore keeps a removal or a wipe apart from the upgrade of its cluster. Node and cluster show which steps are left, so
// only the run is stored, and only while it owes the step "after" of a hook. Its approval ends with the process: nothing
// continues a removal but a person who confirms a new plan.
type removalStore struct {
	cluster.RunStore
	u *cluster.Upgrade
	r *nodeJob // nil after its process has ended
}

func newRemovalStore(u *cluster.Upgrade, r *nodeJob) removalStore {
	return removalStore{u.Runs(), u, r}
}

func (s removalStore) Run(_ context.Context, cluster string) (run rollout.Run, found bool, err error) {
	stored, err := s.u.Live.Registry().Find(cluster)
	if err != nil || stored.Removal == nil {
		return run, false, err
	}
	err = json.Unmarshal(stored.Removal, &run)
	run.Cluster = cluster
	return run, true, err
}

func (s removalStore) SaveRun(_ context.Context, run rollout.Run) (err error) {
	var text []byte
	if run.Snapshot, run.Approved = "", nil; len(run.Begun) > 0 {
		if text, err = json.Marshal(run); err != nil {
			return err
		}
	}
	_, err = s.u.Live.Registry().Update(run.Cluster, func(c *record.Cluster) { c.Removal = text })
	return err
}

func (removalStore) Records(context.Context, string, string) ([]rollout.Record, error) {
	return nil, nil
}

func (s removalStore) Tell(_ context.Context, event store.Event) error {
	if s.r != nil {
		event = s.r.own(event)
	}
	return s.u.State.Tell(event)
}

func (s removalStore) Record(ctx context.Context, _ rollout.Record, event store.Event) error {
	return s.Tell(ctx, event)
}

// EndRemovalHooks runs the steps "after" that an interrupted removal or wipe of the cluster owes, if there are any.
func EndRemovalHooks(ctx context.Context, u *cluster.Upgrade) error {
	runs := newRemovalStore(u, nil)
	if _, owes, err := runs.Run(ctx, u.Request.Cluster); err != nil || !owes {
		return err
	}
	_, err := u.AbandonIn(ctx, runs)
	return err
}
