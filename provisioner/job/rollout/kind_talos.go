package rollout

import (
	"context"
	"slices"
	"strings"
)

// talosUpgrade installs another version or schematic of Talos.
type talosUpgrade struct{ r *Runner }

// Plan returns a task for each node on the way to the first stop. The nodes pull the installers of all stops in advance.
// If a tag or a schematic does not exist, the run then ends before a node is touched.
func (k talosUpgrade) Plan(ctx context.Context, s Survey) (Plan, []Task, error) {
	notes, err := k.r.installOrders(ctx)
	if err != nil {
		return Plan{}, nil, err
	}
	for i, m := range s.Machines {
		s.Machines[i].orderNote = notes.find(m.Host, m.Running.BootID)
	}
	k.r.findRecoveries(s)
	k.r.findRepairs(ctx, s)
	k.r.readStaticPods(ctx, s)
	plan := MakePlan(k.r.o, s)
	k.r.checkBootConfigs(ctx, &plan)
	tasks := k.r.rebootTasks(plan, func(p PlanNode, r *Record) {
		r.Image, r.API, r.Message = p.Image, p.API, "from "+p.Version.String()+" to "+p.next().String()
		r.FallbackSchematic, r.Installation, r.Promised = p.Schematic, p.machine.Running.SystemVolume, p.promisedContents()
		if p.machine.recovers {
			r.Recovers, r.Fallback, r.Message = true, p.machine.Fallback.Version, "booting "+p.next().String()+" from the network"
		}
	})
	if len(tasks) == 0 {
		return plan, nil, nil
	}
	for _, p := range plan.with(ActionUpgrade) {
		if p.machine.recovers { // it pulls when it runs again
			continue
		}
		for _, image := range p.images(k.r.o.Registry) {
			tasks[0].Pulls = append(tasks[0].Pulls, Pull{p.Node, p.Host, image, k.r.o.Talos.Pull})
		}
	}
	return plan, tasks, nil
}

// Apply chooses the next state itself, because a node with the legacy API reboots without a further order.
func (talosUpgrade) Apply(ctx context.Context, w *Work) (err error) {
	*w.next, err = install(ctx, w.n)
	return err
}

// Verify looks into the image. The loop has compared its version and its schematic with the record.
func (talosUpgrade) Verify(ctx context.Context, w *Work) error { return w.n.verifyContents(ctx) }

// rebootTasks returns a task for each node that has a place in the order of a plan. complete adds to each record.
func (r *Runner) rebootTasks(plan Plan, complete func(PlanNode, *Record)) []Task {
	names := slices.Concat(plan.batches...)
	tasks := make([]Task, 0, len(names))
	for _, name := range names {
		p, _ := plan.node(name)
		record := r.NewRecord(p.machine)
		record.From, record.Target, record.Schematic = p.Version, p.next(), p.TargetSchematic
		if r.o.NoDrain || len(plan.Nodes) == 1 { // with only one node, there is no other node for its pods
			record.KubernetesName = ""
		}
		values, _ := plan.ValuesOf(p)
		record.Values = strings.Join(values, " ")
		complete(p, &record)
		r.asRepair(p.machine, &record)
		task := Task{Record: record, Chassis: p.machine.Chassis}
		if !slices.Contains(plan.canaries, name) {
			task.Group = r.GroupOf(p.machine, r.o.stage(p.next()).String())
		}
		tasks = append(tasks, task)
	}
	return tasks
}
