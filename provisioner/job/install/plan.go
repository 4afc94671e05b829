package install

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// PlanNode is what a run would do with one node, and why.
type PlanNode struct {
	api.PlanNode

	node inventory.Node
	// host is where its Talos API was asked. It is empty if the address is unknown.
	host string
	// observed is when its BMC had reported Power.
	observed time.Time
	// defaultGoal means that the request named no goal.
	defaultGoal bool
	// config is the machine config, if the goal needs one.
	config machineconfig.Config
	// correction is nil unless the node gets that config in place of the one that it runs.
	correction *correction
	// comparesLater means that the run looks for one when the node responds.
	comparesLater bool
	// order is nil unless an open job has yet to wipe it.
	order *Order
	// noWipe is as in the node's record. heldForData means that its last run was held because of what is on its disks.
	noWipe, heldForData bool
	// beforeEtcd means that the installation to be wiped still waits for the first etcd of its cluster.
	beforeEtcd bool
	// talosFacts are what the Talos at host reported about its machine.
	talosFacts identity.Facts
	// hardware is nil unless the plan confirmed the node in maintenance.
	hardware *store.Hardware
	// state is the state that the node is in already. It is set for configure, follow and done.
	state lifecycle.State
	// failure is set for hold and fail.
	failure *Failure
	// record is what an unfinished run stored about the node. It is set for resume.
	record store.Node
	// installedBy is the run that had installed the machine when the plan was made.
	installedBy string
	// poweredOffBy is the interrupted run that has left the machine off.
	poweredOffBy string
	role         observation.Role
	// configured is the observation, if a configured Talos answers at host.
	configured *observation.Machine
	// empty means that the machine is in maintenance. volumes are those on its disks, if they were read.
	empty   bool
	volumes []talos.Volume
	// hasMoved means that its installation belongs to another cluster of the inventory.
	hasMoved bool
	// losses are those of Destroys. They are complete if disksRead.
	losses    []preflight.Loss
	disksRead bool
	// unknown means that the machine is on, silent and unknown. lastCause is why its last run failed.
	unknown   bool
	lastCause api.Cause
	// turn is its place in the trial.
	turn int
	// outlet is that of Outlet, and proof the one that has been shown to feed the machine. Both may be nil.
	outlet *power.Outlet
	proof  *store.Outlet
}

// installation identifies the installation that runs on the machine, or is empty.
func (p PlanNode) installation() string {
	if p.configured == nil {
		return ""
	}
	return p.configured.Running.SystemVolume
}

// Plan is what a run would do. Making a plan changes no machine and stores nothing.
type Plan struct {
	// These are as in Plan.
	Cluster            string
	Resumes            string
	Nodes              []PlanNode
	NewState           bool
	Etcd               *api.PlanEtcd
	Bootstrap          []api.PlanStep
	BootstrapConflicts []api.StepConflict

	cluster record.Cluster
	steps   plannedSteps
	request Request
	id      string // of the run
	site    string
	granted []approval.Risk // by the inventory
	// degraded has the storage faults that the request accepts.
	degraded map[string]int
}

// RunID returns the id of the run that carries out the plan.
func (p Plan) RunID() string { return p.id }

// Digest returns the same value for two plans that would do the same to the same nodes. The texts of the
// reasons do not count, and the power state only if it makes a machine one that may be in use.
func (p Plan) Digest() string {
	sum := sha256.New()
	for _, n := range p.Nodes {
		_, _ = fmt.Fprintf(sum, "%q %q %q %q %q %q %q %q %q %q %t %t %q\n", n.node.ID(), n.Action, n.Until, n.Cause, n.BMC, n.Facts, n.TalosVersion, n.SchematicID, n.Arch, n.KernelArgs, n.Reinstall, n.SecureBoot, n.config.Digest())
		_, _ = fmt.Fprintf(sum, "%t %q %q\n", n.MayBeInUse, n.Destroys, n.installation())
		if n.correction != nil {
			_, _ = fmt.Fprintf(sum, "%q %t\n", n.correction.changes, n.correction.reboots)
		}
		if n.DataWipe != nil {
			_, _ = fmt.Fprintf(sum, "%#v\n", *n.DataWipe)
		}
		if n.Outlet != nil {
			_, _ = fmt.Fprintf(sum, "%q %t\n", n.Outlet.Name, n.Outlet.Cuts)
		}
	}
	_, _ = fmt.Fprintf(sum, "%q %q %q %q %t %q\n", p.Resumes, p.request.MaxFailures, p.request.accepted(), p.granted, p.request.AllAtOnce, p.request.WipeVolumes)
	if etcd := p.approvedEtcd(); etcd != nil {
		_, _ = fmt.Fprintf(sum, "etcd %d %t\n", etcd.Replaces.UnixMicro(), etcd.DataLoss)
	}
	for _, s := range p.steps.approved() {
		_, _ = fmt.Fprintf(sum, "%q %q %q %t\n", p.Cluster, s.Name, s.Digest, s.Requested)
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// included returns the nodes that are part of the run.
func (p Plan) included() []PlanNode {
	return slices.DeleteFunc(slices.Clone(p.Nodes), func(n PlanNode) bool { return n.Action == api.ActionSkip })
}

// Show returns the plan as the API has it.
func (p Plan) Show() api.Plan {
	nodes := make([]api.PlanNode, len(p.Nodes))
	for i, n := range p.Nodes {
		nodes[i] = n.PlanNode
	}

	return api.Plan{
		Cluster: p.Cluster, Resumes: p.Resumes, Nodes: nodes, NewState: p.NewState,
		Etcd: p.Etcd, Bootstrap: p.Bootstrap, BootstrapConflicts: p.BootstrapConflicts,
	}
}

// Blocked returns a copy of the plan in which every node with work to do is held, because another job works on the cluster.
func (p Plan) Blocked(reason, hint string) Plan {
	busy := held(api.CauseBusy, "%s", reason)
	busy.Hint = hint
	p.Nodes, p.Etcd = slices.Clone(p.Nodes), nil
	for i, n := range p.Nodes {
		if slices.Contains([]api.Action{api.ActionInstall, api.ActionResume, api.ActionConfigure, api.ActionFollow}, n.Action) {
			n.Destroys, n.Warnings, n.MayBeInUse, n.First = nil, nil, false, false
			p.Nodes[i] = n.refuse(busy)
		}
	}
	return p
}

// fitParallel is how many nodes are judged at the same time. One that is to be wiped is asked for its disks.
const fitParallel = 64

// Plan reads the BMC and the Talos API of every selected node with install: true, and decides what
// a run would do. It decides after all BMCs have answered, because a serial on two boards
// identifies neither of them (I1). It returns an error only if ctx ends or the state cannot be
// read.
func (c *Controller) Plan(ctx context.Context, request Request) (Plan, error) {
	return c.planner.makePlan(ctx, request)
}

// planner decides what a run would do. It only reads from the machines and the state.
type planner struct{ env *environment }

func (pl *planner) makePlan(ctx context.Context, request Request) (Plan, error) {
	plan := Plan{Cluster: request.Cluster, Nodes: make([]PlanNode, len(request.Selected)), request: request}
	unfinished, err := pl.env.unfinishedRun(request.Cluster)
	if err != nil {
		return Plan{}, err
	}
	plan.Resumes, plan.site = unfinished, pl.env.opts.Site
	if plan.id = unfinished; plan.id == "" {
		plan.id = lifecycle.NewRunID(time.Now())
	}
	pl.env.forgetConfigs(request.Selected)
	known, err := machines.Load(pl.env.opts.Store)
	if err != nil {
		return Plan{}, err
	}

	known = known.WithoutLeftoverHolds(pl.env.current().Nodes) // a command that only plans cannot delete them
	plan.NewState = known.Empty()
	checks := bootChecks{}
	observed, err := pl.observeSelected(ctx, known, request, unfinished, checks)
	if err != nil {
		return Plan{}, fmt.Errorf("plan %s: %w", request.Cluster, err)
	}
	request.scope = pl.surveyData(ctx, request, observed, known)
	plan.request = request
	var group errgroup.Group
	group.SetLimit(fitParallel)
	for i, n := range request.Selected {
		group.Go(func() error {
			plan.Nodes[i] = checks.apply(ctx, pl.judge(ctx, n, observed[n.ID()], request, unfinished))
			return ctx.Err()
		})
	}
	if err := group.Wait(); err != nil {
		return Plan{}, fmt.Errorf("plan %s: %w", request.Cluster, err)
	}
	adviseOnOutdatedSecrets(&plan, observed)
	pl.judgeCorrections(ctx, &plan, known)
	pl.judgeJoining(ctx, &plan, known)
	pl.judgeGate(ctx, &plan, known)
	pl.judgeGuards(ctx, &plan, known)
	if plan.cluster, err = pl.env.registry().Identify(request.Cluster); err != nil {
		return Plan{}, err
	}
	if err := pl.judgeEtcd(ctx, &plan, pl.env.observer(known)); err != nil {
		return Plan{}, fmt.Errorf("plan %s: %w", request.Cluster, err)
	}
	if err := pl.judgeSteps(ctx, &plan); err != nil {
		return Plan{}, fmt.Errorf("plan %s: %w", request.Cluster, err)
	}
	pl.judgeConflicts(ctx, &plan, pl.env.observer(known))
	pl.judgeAddresses(ctx, &plan, known)
	orderTrial(plan.Nodes, request)
	return plan, nil
}
