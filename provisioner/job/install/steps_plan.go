package install

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/install/bootstrap"
	kube "github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// CheckBootstrap returns what is wrong with the bootstrap steps of an inventory in a folder, as far as that needs no cluster.
// With noExec, it runs no program, and warns of what it leaves out.
func CheckBootstrap(ctx context.Context, folder string, nodes []inventory.Node, noExec bool) inventory.Findings {
	return bootstrap.Check(ctx, folder, nodes, noExec)
}

// plannedSteps are the bootstrap steps of a plan.
type plannedSteps struct {
	// all are those of the inventory, and due those of the run.
	all, due []*bootstrap.Step
	// requested means that a person has asked for the due steps, so they run whatever the record says.
	requested bool
	// afterEtcd means that the cluster was not found, so the run may bootstrap it.
	afterEtcd bool
	// closes means that the record is open, and no step of the inventory is left.
	closes bool
	// mayBringCNI is false if it is known that no step has run or will run.
	mayBringCNI bool
	// problem keeps the due steps from running.
	problem error
}

// approved returns what confirming the plan allows.
func (p plannedSteps) approved() []approval.BootstrapStep {
	steps := slices.Grow([]approval.BootstrapStep(nil), len(p.due))
	for _, s := range p.due {
		steps = append(steps, approval.BootstrapStep{Name: s.Name, Digest: s.Digest, Requested: p.requested})
	}
	return steps
}

// judgeSteps adds the bootstrap steps to a plan whose nodes are judged.
func (pl *planner) judgeSteps(ctx context.Context, plan *Plan) error {
	current := pl.env.current()
	nodes := current.of(plan.Cluster)
	if len(nodes) == 0 || pl.env.opts.Store == nil {
		return nil
	}
	p := &plan.steps
	p.all = bootstrap.Of(current.Folder, nodes[0])
	record := bootstrap.Record(plan.cluster.Bootstrap)
	isDue, err := pl.dueSteps(plan, record)
	if err != nil {
		return err
	}
	p.closes = record.Open && record.Finished(p.all)
	listed := make([]api.PlanStep, 0, len(p.all))
	for _, s := range p.all {
		entry := api.PlanStep{Name: s.Name, Action: api.StepSkip, Does: s.String(), Reason: record.Status(s.Name)}
		switch {
		case isDue(s.Name):
			entry = p.add(ctx, s, entry, plan.request)
		case record.Steps[s.Name].Done:
			entry.Action = api.StepDone
			if ran := record.Steps[s.Name].Digest; plan.request.Bootstrap && ran != "" && s.DiffersFrom(ctx, ran) {
				entry.Reason += "; the step or its files differ from what was applied: to apply it again, run " + advice.Bootstrap.Of(plan.Cluster).With("--step", s.Name).Inline()
			}
		}
		p.mayBringCNI = p.mayBringCNI || entry.Action != api.StepSkip || !record.Known()
		listed = append(listed, entry)
	}
	if len(listed) > 0 && (len(p.due) > 0 || record.Known() || p.requested) {
		plan.Bootstrap = listed
	}
	plan.refuseForSteps()
	return ctx.Err()
}

// conflictsTimeout limits the search for conflicts, which takes two requests for each object.
const conflictsTimeout = time.Minute

// judgeConflicts adds the fields that requested steps would take from other field managers (I16). A cluster that does not
// answer is left to the run, which waits for it.
func (pl *planner) judgeConflicts(ctx context.Context, plan *Plan, observer *observation.Observer) {
	ctx, cancel := context.WithTimeout(ctx, conflictsTimeout)
	defer cancel()
	target := bootstrap.Target{Name: plan.Cluster}
	reach := sync.OnceValue(func() error { return pl.env.reachAPI(ctx, observer, &target) })
	for i, entry := range plan.Bootstrap {
		s := plan.steps.all[i]
		if !plan.request.Bootstrap || entry.Action != api.StepRun || s.Manifests == "" {
			continue
		}
		var conflicts []kube.Conflict
		err := reach()
		if err == nil {
			conflicts, err = s.Conflicts(ctx, target.API)
		}
		if err != nil { // I14
			plan.Bootstrap[i].Reason += "; it may overwrite fields of other managers, which could not be checked: " + err.Error()
		}
		for _, conflict := range conflicts {
			plan.BootstrapConflicts = append(plan.BootstrapConflicts, api.StepConflict{Step: s.Name, Object: conflict.Object, Manager: conflict.Manager, Fields: conflict.Fields})
		}
	}
}

// add makes a step a part of the run.
func (p *plannedSteps) add(ctx context.Context, s *bootstrap.Step, entry api.PlanStep, request Request) api.PlanStep {
	p.due = append(p.due, s)
	if err := s.Load(ctx); request.doesWithout(err) {
		entry.Action, entry.Reason = api.StepRun, fmt.Sprintf("it was not read: %v", err)
		return entry
	} else if err != nil {
		entry.Action, entry.Reason = api.StepFail, fmt.Sprintf("%s: %v", s.Origin, err)
		if p.problem == nil {
			p.problem = fmt.Errorf("the bootstrap step %s cannot run: %s", s.Name, entry.Reason)
		}
		return entry
	}
	if entry.Action, entry.Does = api.StepRun, s.String(); p.afterEtcd {
		entry.Reason = "follows the bootstrap of etcd"
	}
	return entry
}

// dueSteps returns the rule for which steps are part of the run.
func (pl *planner) dueSteps(plan *Plan, record bootstrap.Record) (func(name string) bool, error) {
	request, p := plan.request, &plan.steps
	unfinished, found, err := pl.env.opts.Store.UnfinishedRun(plan.Cluster, pl.env.opts.Site)
	if err != nil {
		return nil, err
	}
	var approved []approval.BootstrapStep
	if found && unfinished.Approved != nil {
		approved = unfinished.Approved.Bootstrap
	}
	pending := func(name string) bool { return !record.Steps[name].Done }
	switch {
	case request.Bootstrap:
		if p.requested = true; found && len(unfinished.Nodes) > 0 { // this run would take its place
			p.problem = fmt.Errorf("run %s of %s has not finished: wait for it, or continue it with %s", unfinished.ID, plan.Cluster, advice.Install.Of(plan.Cluster).Inline())
		}
		if len(request.Steps) == 0 {
			return pending, nil
		}
		return func(name string) bool { return slices.Contains(request.Steps, name) }, nil
	case request.Continued && len(approved) > 0 && approved[0].Requested:
		p.requested = true
		return func(name string) bool {
			named := slices.ContainsFunc(approved, func(s approval.BootstrapStep) bool { return s.Name == name })
			return named && (pending(name) || record.Steps[name].Run != plan.id)
		}, nil
	case p.afterEtcd:
		return func(string) bool { return true }, nil
	}
	resumes := record.OpenFor(plan.id, request.Automatic) && slices.ContainsFunc(plan.Nodes, PlanNode.seeksReady)
	return func(name string) bool { return resumes && pending(name) }, nil
}

// seeksReady reports whether the run takes the node to Ready, or finds it there.
func (p PlanNode) seeksReady() bool {
	return p.Until == api.UntilReady && p.Action != api.ActionSkip && p.failure == nil
}

// refuseForSteps keeps the run from touching any machine while one of its steps cannot run (I12).
func (p *Plan) refuseForSteps() {
	problem := p.steps.problem
	if problem == nil {
		return
	}
	for i, s := range p.Bootstrap {
		if p.steps.requested && s.Action == api.StepRun {
			p.Bootstrap[i].Action, p.Bootstrap[i].Reason = api.StepFail, problem.Error()
		}
	}
	for i, n := range p.Nodes {
		if n.Action == api.ActionInstall || n.Action == api.ActionConfigure {
			n.Destroys, n.Warnings, n.MayBeInUse = nil, nil, false
			p.Nodes[i] = n.refuse(&Failure{Cause: api.CauseBootstrap, Err: problem, Hint: "fix the step and retry; the machine was not touched"})
		}
	}
}
