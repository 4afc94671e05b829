package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// A working node is drained before it leaves etcd or is switched off. The cordon is removed when the run ends for the node,
// however it ends: the Node object outlives the wipe, and takes no pods until it is Ready again.

const noDrainHint = "--no-drain wipes it without evicting its pods"

var errHeldInDrain = errors.New("it was put on hold during its drain")

// mayRunPods is false if the node's own Talos reports that its Node is not Ready, or cannot be asked.
func mayRunPods(m *observation.Machine) bool {
	return m.System == observation.Configured && (m.Running.Kubernetes.Ready || m.Running.Err != nil)
}

// owesDrain reports whether the node must be drained before it is taken away.
func (sg *serviceGuards) owesDrain(m *observation.Machine) bool {
	return mayRunPods(m) && !sg.drained && !sg.idle && !slices.Contains(sg.node.run.approval().Accepted, approval.NoDrain)
}

// evictsBarePods reports whether a flag allows that, or the inventory has allowed it at the approval and still does.
func evictsBarePods(approved approval.Plan, g guard.Reinstall) bool {
	const risk = approval.EvictBarePods
	return slices.Contains(approved.Accepted, risk) || slices.Contains(approved.Granted, risk) && slices.Contains(g.Granted, risk)
}

// survey asks the cluster about the node.
func (sg *serviceGuards) survey(ctx context.Context, m *observation.Machine) (g guard.Reinstall, cluster guard.Cluster, s guard.Standing, err error) {
	n := sg.node

	if g, err = n.env.guardsOf(ctx, n.run.Run); err != nil {
		return g, nil, s, err
	}
	if cluster, err = g.Connect(ctx, evictsBarePods(n.run.approval(), g)); err != nil {
		return g, nil, s, err
	}
	standings, err := cluster.Survey(ctx, m)
	if err != nil {
		return g, nil, s, err
	}
	s = standings[0]
	if s.Node == "" {
		return g, cluster, s, nil
	}
	short, err := workloadGuard{n}.findShortages(ctx, g, cluster)
	s.Findings = append(s.Findings, short...)
	if now := guard.NewStorage(cluster, g.Custom.ListChecks()).Read(ctx).Without(n.run.approval().Degraded); len(now.Faults) > 0 {
		s.Findings = append(s.Findings, finding.Find(finding.CodeStorageDegraded, "", "%s", now.DescribeFaults()))
		s.Missing = now.CountMissing()
	}
	return g, cluster, s, err
}

// drain cordons and drains the node, after the preflight of its wipe has passed (I12).
func (idn *identification) drain(ctx context.Context, m *observation.Machine) error {
	n := idn.node

	if !idn.guards.owesDrain(m) {
		return nil
	}
	_, err := idn.permits.preflight(ctx, preflight.Reinstall)
	if idn.bmc.close(ctx); err != nil {
		return err
	}
	g, cluster, standing, err := idn.guards.survey(ctx, m)
	if err == nil {
		err = idn.permits.authorize(preflight.Reinstall, nil, askGuards(ctx, g).with(standing, 0))
	}
	if idn.guards.idle = standing.Node == ""; err != nil || idn.guards.idle {
		return err
	}
	t := g.Timeouts
	object := guard.Node{
		API: cluster, Name: standing.Node, Patience: t.Gate, Call: t.Call, Poll: t.Poll, IgnoresWorkloads: g.NoWorkloadWait,
		StartTimeout: t.Verify, Returns: true,
		OthersAway: func() bool {
			return n.run.away.has(func(other *node) bool { return other != n && isReinstalling(other) })
		},
	}
	err = idn.guards.evict(ctx, object, cmp.Or(n.run.drainTimeout, t.Drain))
	if idn.guards.drained = err == nil; err == nil || lifecycle.IsStoreError(err) {
		return err
	}
	if errors.Is(err, errHeldInDrain) {
		return held(api.CauseHeld, "it was not wiped: %w", err)
	}
	return &Failure{
		Cause: api.CauseGuard, Hold: true, Err: fmt.Errorf("it was not wiped: %w", err),
		Hint: "retry when the named pods can move; --drain-timeout gives them more time",
	}
}

func (sg *serviceGuards) evict(ctx context.Context, object guard.Node, timeout time.Duration) error {
	n := sg.node

	if err := (workloadGuard{n}).recordBaseline(ctx, object); err != nil {
		return err
	}
	cordon := record.Cordon{Site: n.run.Site, Object: object.Name, Node: n.Name}
	err := stateFailure(n.env.registry().Update(n.Cluster, func(c *record.Cluster) { c.Cordons = append(withoutCordon(c.Cordons, cordon), cordon) }))
	if err != nil {
		return err
	}
	if err := cmp.Or(n.tell("cordoning "+object.Name+guard.Until(time.Now().Add(object.Patience))), n.mayAct(ctx)); err != nil {
		return err
	}
	ours, err := object.Cordon(ctx, n.run.ID, "it is reinstalled")
	if err == nil && !ours {
		err = n.tell("someone else cordoned it, so it will stay cordoned")
	}
	if err != nil {
		return err
	}
	var message string
	evict := func(ctx context.Context) (err error) {
		message, err = object.Drain(ctx, timeout, n.tell, func(line string) { n.env.opts.Log.Info(line, "node", n.ID()) })
		return err
	}
	// A budget may delay evictions for minutes, and a hold must stop them.
	machine := n.machine
	stopped, err := lifecycle.AwaitUnless(ctx, evict, object.Poll, object.Poll, func(context.Context) bool {
		hold, _ := machine.Held(n.env.opts.Store) // the next write reports an error of the state
		return hold != nil
	})
	if stopped {
		return errHeldInDrain
	}
	if err != nil {
		return err
	}
	return n.tell(message)
}

func withoutCordon(cordons []record.Cordon, gone record.Cordon) []record.Cordon {
	return slices.DeleteFunc(cordons, func(c record.Cordon) bool { return c.Site == gone.Site && c.Object == gone.Object })
}

// uncordon removes the node's cordon. After an interruption, a node that was taken down and is not wiped yet keeps it for
// the run that continues, because its old installation may come back.
func (sg *serviceGuards) uncordon(ctx context.Context) {
	n := sg.node

	if n.env.opts.Store.MayWork(n.ID()) != nil {
		return
	}
	patient := ctx.Err() == nil
	if !patient && !n.Ended() && n.State().Rank() < lifecycle.Maintenance.Rank() && (sg.down() || sg.leavesEtcd()) {
		if sg.drained {
			n.env.opts.Log.Warn("the node stays cordoned until its reinstallation is continued", "node", n.ID())
		}
		return
	}
	if err := n.env.uncordon(ctx, n.run, patient, func(node string) bool { return node == n.Name }); err != nil {
		n.env.opts.Log.Warn("the node stays cordoned until the end of this run, or of the next one", "node", n.ID(), "error", err)
	}
}

// endCordons removes the cordons that are left at the end of a run, also those of killed runs. A node that an earlier
// process has left half done keeps its own, and so does one that was on hold when the run was planned.
func (c *Controller) endCordons(ctx context.Context, r *run, plan Plan) error {
	left, err := c.abandoned(r, plan)
	if err != nil {
		return err
	}
	for _, p := range plan.Nodes {
		if p.Cause == api.CauseHeld {
			left = append(left, p.Node)
		}
	}
	err = c.env.uncordon(ctx, r, false, func(node string) bool { return !slices.Contains(left, node) })
	if err != nil && !r.reinstalls {
		c.env.opts.Log.Warn("a cordon from an earlier run remains", "cluster", r.Cluster, "error", err)
		return nil
	}
	return err
}

// uncordon removes the cordons of the nodes that are due. Unless patient, it tries once.
func (env *environment) uncordon(ctx context.Context, r *run, patient bool, due func(node string) bool) error {
	if env.current().Guards == nil {
		return nil
	}
	// Every node of a run comes here, and finding the record costs as much as the fleet is large.
	if all, err := env.opts.Store.Clusters(); err != nil || !slices.ContainsFunc(all, func(c record.Cluster) bool { return len(c.Cordons) > 0 }) {
		return err
	}
	cluster, failures := env.registry().Find(r.Cluster)
	for _, cordon := range cluster.Cordons {
		if cordon.Site != r.Site || !due(cordon.Node) {
			continue
		}
		err := env.uncordonObject(ctx, r, cordon.Object, patient)
		if err == nil {
			_, err = env.opts.Store.UpdateCluster(cluster.ID, func(c *record.Cluster) { c.Cordons = withoutCordon(c.Cordons, cordon) })
		}
		if err != nil {
			uncordon := wording.InlineCommand("kubectl", "uncordon", cordon.Object)
			failures = errors.Join(failures, fmt.Errorf("%w; run this again without --reinstall, or %s", err, uncordon))
		}
	}
	return failures
}

// uncordonObject connects anew for each attempt, because the node may have been the one that served the API.
func (env *environment) uncordonObject(ctx context.Context, r *run, name string, patient bool) error {
	lasting := context.WithoutCancel(ctx)
	g, err := env.guardsOf(lasting, r.Run)
	if err != nil {
		return err
	}
	try := func() error {
		ctx, cancel := context.WithTimeout(lasting, uncordonCalls*g.Timeouts.Call)
		defer cancel()
		cluster, err := g.Connect(ctx, false)
		if err != nil {
			return fmt.Errorf("uncordon %s: %w", name, err)
		}
		return guard.Node{API: cluster, Name: name, Patience: -1, Call: g.Timeouts.Call}.Uncordon(ctx)
	}
	if err = try(); err == nil || !patient {
		return err
	}
	deadline := time.Now().Add(g.Timeouts.Gate)
	if err := env.announce(r, store.Event{State: string(lifecycle.Pending), Message: "waiting: " + err.Error() + guard.Until(deadline)}); err != nil {
		return err
	}
	return guard.Retry(ctx, deadline, g.Timeouts.Poll, try)
}

// uncordonCalls is how many calls one attempt may take time for, because some control planes may be silent.
const uncordonCalls = 4
