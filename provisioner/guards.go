package provisioner

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/internal/approval"
	"github.com/talos-provision/provision/provisioner/internal/observation"
	"github.com/talos-provision/provision/provisioner/internal/preflight"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// The reinstallation of a working node passes the guards of a removal: maintenance windows, the user's checks and
// hooks, and maxUnavailable (I17). They protect work, so they do not delay a silent node.

// checksLast is how long passed checks count. They are not repeated at once, because a hook or the next node may make
// one fail on purpose.
const checksLast = time.Minute

// guardsOf returns the guards of a cluster in the newest inventory. It must have any.
func (c *Controller) guardsOf(ctx context.Context, cluster, run string) (upgrade.Options, error) {
	g, err := c.current().Guards(ctx, cluster)
	if err != nil {
		return g, held(CauseGuard, "read the checks and hooks of %s: %w", cluster, err)
	}
	g.RunID, g.Publish = run, c.publish
	return g, nil
}

// verdict is what the guards say at one moment.
type verdict struct {
	approval.Now
	passed []string
	// patience is how long the failed checks may be waited for.
	patience time.Duration
}

// askGuards looks at the windows, and runs the checks if any nodes are given.
func askGuards(ctx context.Context, g upgrade.Options, nodes ...string) (v verdict) {
	if open, opens := g.Windows.At(time.Now()); !open {
		v.Closed = "no maintenance window is open: the next one opens at " + opens.Format(time.RFC3339)
	}
	if len(nodes) == 0 {
		return v
	}
	for _, c := range g.Custom.Look(ctx, nodes) {
		if c.Err == nil {
			v.passed = append(v.passed, c.Finding().Text)
			continue
		}
		if v.FailedChecks == nil || c.Patience < v.patience {
			v.patience = c.Patience
		}
		v.FailedChecks = append(v.FailedChecks, c.Finding().Text)
	}
	return v
}

// guardHints has the remedy for each refusal by a guard.
var guardHints = map[approval.Code]string{
	approval.CodeClosed: "run again when it is open; --outside-window begins at once",
	approval.CodeCheck:  "run again when the check passes; a node that is switched off is not checked",
}

func guardFailure(refusal *approval.Refusal) *Failure {
	return &Failure{Cause: CauseGuard, Err: refusal, Hint: guardHints[refusal.Code], Hold: true}
}

// works reports whether the plan wipes a node that does work, or did when an interrupted run began with it.
func (p PlanNode) works() bool {
	return p.Reinstall && (p.Action == ActionInstall && p.configured != nil || p.Action == ActionResume && (p.configured != nil || p.record.FormerSystem != ""))
}

// judgeGuards names the guards in the plan, and holds the working nodes if one of them refuses.
func (c *Controller) judgeGuards(ctx context.Context, plan Plan) {
	var working []*PlanNode
	var names []string
	for i, p := range plan.Nodes {
		if p.Action == ActionInstall && p.works() {
			working, names = append(working, &plan.Nodes[i]), append(names, p.Node)
		}
	}
	if working == nil || c.current().Guards == nil {
		return
	}
	g, err := c.guardsOf(ctx, plan.Cluster, plan.id)
	if err != nil {
		for _, p := range working {
			*p = p.refuse(classify(err))
		}
		return
	}
	v := askGuards(ctx, g, names...)
	asked := approval.Plan{Machines: []approval.Machine{{}}, Accepted: plan.request.accepted()}
	refusal := approval.Authorize(asked, approval.Step{}, v.Now)
	for _, p := range working {
		if refusal == nil {
			p.Reason += "; " + describeGuards(g, v, p.Node)
			continue
		}
		f := guardFailure(refusal)
		if refusal.Code == approval.CodeClosed && v.FailedChecks != nil {
			f.Err = fmt.Errorf("%w; %s", refusal, strings.Join(v.FailedChecks, "; "))
		}
		p.Destroys, p.Warnings = nil, nil
		*p = p.refuse(f)
	}
}

func describeGuards(g upgrade.Options, v verdict, node string) string {
	clauses := slices.Clone(v.passed)
	switch {
	case v.Closed != "":
		clauses = append(clauses, "it ignores the maintenance windows, as --outside-window allows")
	case len(g.Windows) > 0:
		clauses = append(clauses, "a maintenance window is open")
	}
	for _, hook := range slices.Concat(g.Custom.Around(""), g.Custom.Around(node)) {
		clauses = append(clauses, "the hook "+hook+" runs")
	}
	return strings.Join(append(clauses, "it is not drained, and maxUnavailable is "+g.MaxUnavailable.String()), "; ")
}

// guarded is a node's part in the guards. Only its own goroutine uses it.
type guarded struct {
	// works is as in the plan. hooked means that this process has run its hooks.
	works, hooked bool
	// checked is when its checks passed.
	checked time.Time
}

// needsGuards reports whether a step would take a working node away. One that has left etcd must go on.
func (n *node) needsGuards(m *observation.Machine, action preflight.Action) bool {
	leftEtcd := n.mustLeaveEtcd() && m.Etcd.Member == observation.No && n.State() == Armed && step(n.snapshot().Step) != stepNone
	return action == preflight.Reinstall && m.RunsConfig() && !n.begun && !leftEtcd && n.c.current().Guards != nil
}

// askGuards returns what the guards say about a step now.
func (n *node) askGuards(ctx context.Context, m *observation.Machine, action preflight.Action) (verdict, error) {
	if !n.needsGuards(m, action) {
		return verdict{}, nil
	}
	g, err := n.c.guardsOf(ctx, n.Cluster, n.run.ID)
	if err != nil {
		return verdict{}, err
	}
	if time.Since(n.guards.checked) < checksLast {
		return askGuards(ctx, g), nil
	}
	return askGuards(ctx, g, n.Name), ctx.Err()
}

// awaitChecks waits until the user's checks pass, and then runs the hooks. The patience of a check counts only while no
// other node is away, because that may be the reason.
func (n *node) awaitChecks(ctx context.Context) error {
	if !n.guards.works || n.begun || n.c.current().Guards == nil {
		return nil
	}
	for since, told := time.Now(), false; ; told = true {
		if err := n.mayPower(ctx); err != nil {
			return err
		}
		m, err := n.observe(ctx, observation.Target{})
		if err != nil || !m.RunsConfig() {
			return err
		}
		v, err := n.askGuards(ctx, m, preflight.Reinstall)
		if err != nil {
			return err
		}
		refusal := n.refusal(preflight.Reinstall, nil, v.Now)
		if n.run.away.othersThan(n) {
			since = time.Now()
		}
		switch {
		case refusal == nil:
			return n.beginHooks(ctx)
		case refusal.Code != approval.CodeCheck || time.Since(since) >= v.patience:
			return n.authorize(preflight.Reinstall, nil, v.Now)
		case !told:
			err = n.tell(fmt.Sprintf("waits up to %s: %s", v.patience, refusal.Text))
		}
		if err == nil {
			err = clock.Sleep(ctx, checkPolls*n.c.opts.PollInterval)
		}
		if err != nil {
			return err
		}
	}
}

// checkPolls is after how many polls of a node its checks run again.
const checkPolls = 5

// runHooks are the hooks of a run. The lock keeps their steps apart.
type runHooks struct {
	sync.Mutex
	// used means that the run reinstalls a node, and begun that the hooks around the whole run have run.
	used, begun bool
}

// beginHooks runs the steps "before" for a node whose checks have just passed, unless this process has done so.
func (n *node) beginHooks(ctx context.Context) error {
	defer func() { n.guards.checked = time.Now() }()
	if n.guards.hooked {
		return nil
	}
	g, err := n.c.guardsOf(ctx, n.Cluster, n.run.ID)
	if err != nil {
		return err
	}
	hooks := &n.run.hooks
	hooks.Lock()
	defer hooks.Unlock()
	if !hooks.begun {
		err = upgrade.BeginHooks(ctx, g, "")
	}
	if err == nil {
		hooks.begun, err = true, upgrade.BeginHooks(ctx, g, n.Name)
	}
	if n.guards.hooked = err == nil; err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return held(CauseGuard, "%w", err)
}

// endHooks runs the steps "after" that are owed for a node, or with an empty name all that are left.
func (c *Controller) endHooks(ctx context.Context, r *run, node string) error {
	if c.current().Guards == nil || !r.hooks.used {
		return nil
	}
	g, err := c.guardsOf(context.WithoutCancel(ctx), r.Cluster, r.ID)
	if err != nil {
		return err
	}
	r.hooks.Lock()
	defer r.hooks.Unlock()
	return upgrade.EndHooks(ctx, g, node)
}

// leaveGuards ends the node's hooks, and then lets the next node go.
func (n *node) leaveGuards(ctx context.Context) {
	if n.guards.works || n.guards.hooked {
		if err := n.c.endHooks(ctx, n.run, n.Name); err != nil {
			n.c.opts.Log.Warn("a hook failed after the node, and runs again at the end of the run", "node", n.ID(), "error", err)
		}
	}
	n.run.away.leave(n, n.begun && !n.done())
}

// notePlannedWork is called for each node before a run begins.
func (r *run) notePlannedWork(n *node, p PlanNode) {
	n.guards.works = p.works()
	r.hooks.used = r.hooks.used || p.Reinstall && p.failure == nil
	if n.guards.works && p.Action == ActionResume && n.countsAsAway() {
		r.away.take(n, math.MaxInt)
	}
}
