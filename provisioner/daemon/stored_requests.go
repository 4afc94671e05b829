package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/cluster/condition"
	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/jobs/commandline"
	"github.com/talos-provision/provision/internal/jobs/diskwipe"
	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// storeRequest keeps the request of an installation, a removal or a wipe for `provision resume`.
func storeRequest[R web.RunRequest | web.RemovalRequest | web.WipeRequest](inv *inventorySync, job store.Past, request R, started record.StartedJob) (err error) {
	g := inv.newestGeneration()
	defer g.Pin()()
	started.Run = job.ID
	started.Request, err = json.Marshal(request)
	if err != nil || len(nodesIn(g, job.Cluster)) == 0 {
		return err
	}
	_, err = inv.registry(g).Update(job.Cluster, func(c *record.Cluster) { c.Job = &started })
	return err
}

// storeRequest leaves out what was only allowed for this moment, as those of the other jobs do.
func (o *removalOp) storeRequest() error {
	r := o.request
	r.Digest, r.OutsideWindow = "", false
	return storeRequest(o.manual.inventory, o.past, r, record.StartedJob{Command: commandline.OfRemoval(r), Machine: o.machine})
}

func (o *wipeOp) storeRequest() error {
	r := o.request
	r.Digest, r.OutsideWindow = "", false
	r.Disks = diskwipe.StableNames(o.plan.Disks)
	return storeRequest(o.manual.inventory, o.past, r, record.StartedJob{Command: commandline.OfWipe(r), Machine: o.machine})
}

// storeRequest stores nothing for a run that the daemon has begun or continued by itself.
func (o *installOp) storeRequest() error {
	if o.request == nil {
		return nil
	}
	r := *o.request
	r.Digest, r.OutsideWindow = "", false
	return storeRequest(o.installer.inventory, store.Past{ID: o.plan.RunID(), Cluster: o.plan.Cluster}, r, record.StartedJob{})
}

// readUnfinishedJob returns the unfinished removal or wipe of a cluster. stored is nil if there is none.
func (mj *manualJobs) readUnfinishedJob(_ context.Context, cluster string) (job web.Job, stored *record.StartedJob, err error) {
	f := condition.Facts{Cluster: cluster}
	if f.Record, err = mj.registry(mj.inventory.newestGeneration()).Find(cluster); err != nil || f.Record.Job == nil {
		return job, nil, err
	}
	if f.Jobs, err = mj.history.listJobs(cluster); err != nil {
		return job, nil, err
	}
	job, found := f.FindUnfinishedNodeJob()
	if !found {
		return job, nil, nil
	}
	return job, f.Record.Job, nil
}

// findNodeJob returns a Resumption with only the unfinished removal or wipe of a cluster.
func (mj *manualJobs) findNodeJob(ctx context.Context, cluster string) (plan web.Resumption, err error) {
	job, stored, err := mj.readUnfinishedJob(ctx, cluster)
	switch {
	case stored == nil:
	case rollout.Of(job.Kind).Removes:
		plan.Removal = new(web.RemovalRequest)
		err = json.Unmarshal(stored.Request, plan.Removal)
		plan.Removal.Cluster = cluster
	default:
		plan.Wipe = new(web.WipeRequest)
		err = json.Unmarshal(stored.Request, plan.Wipe)
		plan.Wipe.Cluster = cluster
	}
	return plan, err
}

// identifyTarget returns the machine behind the node of a removal or a wipe, as record.StartedJob keeps it.
func (mj *manualJobs) identifyTarget(ctx context.Context, g source.Generation, cluster, name string) (json.RawMessage, error) {
	nodes := nodesIn(g, cluster)
	if len(nodes) == 0 { // the job reports the unknown cluster
		return nil, nil
	}
	job, stored, err := mj.readUnfinishedJob(ctx, cluster)
	if err != nil {
		return nil, err
	}
	if stored != nil && stored.Machine != nil && job.Target == name {
		return stored.Machine, refuseOtherMachine(job, stored.Machine, nodes)
	}
	i := slices.IndexFunc(nodes, func(n inventory.Node) bool { return n.Name == name })
	if i < 0 {
		return json.Marshal(store.Machine{})
	}
	found, err := machines.At(mj.opts.Store, nodes[i])
	if err != nil {
		return nil, err
	}
	return json.Marshal(found.Machine)
}

// refuseOtherMachine lets an unfinished removal or wipe continue only while its node's name means the same machine (I11).
func refuseOtherMachine(job web.Job, machine json.RawMessage, nodes []inventory.Node) error {
	var ordered store.Machine
	if err := json.Unmarshal(machine, &ordered); err != nil {
		return err
	}
	named := slices.IndexFunc(nodes, func(n inventory.Node) bool { return n.Name == job.Target })
	renamed := slices.IndexFunc(nodes, func(n inventory.Node) bool { return isMachine(n, ordered) })
	var change string
	switch {
	case named >= 0 && isMachine(nodes[named], ordered):
		return nil
	case named >= 0:
		change = "has changed, and may now describe another machine"
	case renamed >= 0:
		change = "was renamed to " + nodes[renamed].Name
	case rollout.Of(job.Kind).Removes: // a removal needs no file
		return nil
	default:
		change = "was deleted"
	}
	return &web.Error{
		Code:    web.CodePlanChanged,
		Message: fmt.Sprintf("refused, and nothing was touched: since the %s of %s began, its file %s", job.What(), job.Target, change),
		Hint:    fmt.Sprintf("revert that change, or give up the %s with `%s`", job.What(), rollout.GiveUpCommand(job.Cluster, job.Target)),
	}
}

func isMachine(n inventory.Node, m store.Machine) bool {
	return !machines.New([]store.Machine{m}, nil).Find(n, identity.Facts{}).New
}

// forgetNodeJob gives up the unfinished removal or wipe of a cluster.
func (mj *manualJobs) forgetNodeJob(ctx context.Context, cluster string) error {
	unfinished, err := mj.findNodeJob(ctx, cluster)
	if err != nil || unfinished == (web.Resumption{}) {
		return err
	}
	_, err = mj.registry(mj.inventory.newestGeneration()).Update(cluster, func(c *record.Cluster) { c.Job = nil })
	return err
}

// refuseOtherRemoval keeps a forgotten flag from changing what an unfinished removal does to the disks (I16). A dead node's
// disks are out of reach anyway.
func (mj *manualJobs) refuseOtherRemoval(ctx context.Context, r web.RemovalRequest) error {
	unfinished, err := mj.findNodeJob(ctx, r.Cluster)
	ordered := unfinished.Removal
	if err != nil || ordered == nil || ordered.Node != r.Node || r.Dead {
		return err
	}
	var missing []string
	if ordered.ToMaintenance && !r.ToMaintenance {
		missing = append(missing, "--to-maintenance")
	}
	if ordered.WipeDataDisks != "" && r.WipeDataDisks == "" {
		missing = append(missing, "--wipe-data-disks="+ordered.WipeDataDisks)
	}
	if len(missing) == 0 {
		return nil
	}
	return &web.Error{
		Code:    web.CodePlanChanged,
		Message: "refused, and nothing was touched: the unfinished removal of " + r.Node + " has flags that this command lacks",
		Hint: fmt.Sprintf("add %s, or continue it with `%s`, or first give it up with `%s`",
			strings.Join(missing, " "), rollout.ResumeCommand(r.Cluster), rollout.GiveUpCommand(r.Cluster, r.Node)),
	}
}
