package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/internal/cluster/condition"
	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/jobs/commandline"
	"github.com/talos-provision/provision/internal/jobs/diskwipe"
	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// storeRequest keeps the request of an installation, a removal or a wipe for `provision resume`.
func storeRequest[R web.RunRequest | web.RemovalRequest | web.WipeRequest](d *Daemon, job store.Past, request R, command string) error {
	g := d.newestGeneration()
	defer g.Pin()()
	raw, err := json.Marshal(request)
	if err != nil || len(nodesIn(g, job.Cluster)) == 0 {
		return err
	}
	_, err = d.registry(g).Update(job.Cluster, func(c *record.Cluster) {
		c.Job = &record.StartedJob{Run: job.ID, Request: raw, Command: command}
	})
	return err
}

// storeRequest leaves out what was only allowed for this moment, as those of the other jobs do.
func (o *removalOp) storeRequest() error {
	r := o.request
	r.Digest, r.OutsideWindow = "", false
	return storeRequest(o.d, o.past, r, commandline.OfRemoval(r))
}

func (o *wipeOp) storeRequest() error {
	r := o.request
	r.Digest, r.OutsideWindow = "", false
	r.Disks = diskwipe.StableNames(o.plan.Disks)
	return storeRequest(o.d, o.past, r, commandline.OfWipe(r))
}

// storeRequest stores nothing for a run that the daemon has begun or continued by itself.
func (o *installOp) storeRequest() error {
	if o.request == nil {
		return nil
	}
	r := *o.request
	r.Digest, r.OutsideWindow = "", false
	return storeRequest(o.d, store.Past{ID: o.plan.RunID(), Cluster: o.plan.Cluster}, r, "")
}

// findNodeJob returns a Resumption with only the unfinished removal or wipe of a cluster.
func (d *Daemon) findNodeJob(ctx context.Context, cluster string) (plan web.Resumption, err error) {
	f := condition.Facts{Cluster: cluster}
	if f.Record, err = d.registry(d.newestGeneration()).Find(cluster); err != nil || f.Record.Job == nil {
		return plan, err
	}
	if f.Jobs, err = d.Jobs(ctx, cluster); err != nil {
		return plan, err
	}
	job, found := f.FindUnfinishedNodeJob()
	switch {
	case !found:
	case rollout.Of(job.Kind).Removes:
		plan.Removal = new(web.RemovalRequest)
		err = json.Unmarshal(f.Record.Job.Request, plan.Removal)
		plan.Removal.Cluster = cluster
	default:
		plan.Wipe = new(web.WipeRequest)
		err = json.Unmarshal(f.Record.Job.Request, plan.Wipe)
		plan.Wipe.Cluster = cluster
	}
	return plan, err
}

// forgetNodeJob gives up the unfinished removal or wipe of a cluster.
func (d *Daemon) forgetNodeJob(ctx context.Context, cluster string) error {
	unfinished, err := d.findNodeJob(ctx, cluster)
	if err != nil || unfinished == (web.Resumption{}) {
		return err
	}
	_, err = d.registry(d.newestGeneration()).Update(cluster, func(c *record.Cluster) { c.Job = nil })
	return err
}

// refuseOtherRemoval keeps a forgotten flag from changing what an unfinished removal does to the disks (I16). A dead node's
// disks are out of reach anyway.
func (d *Daemon) refuseOtherRemoval(ctx context.Context, r web.RemovalRequest) error {
	unfinished, err := d.findNodeJob(ctx, r.Cluster)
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
			strings.Join(missing, " "), rollout.ResumeCommand(r.Cluster), condition.GiveUpCommand(r.Cluster, r.Node)),
	}
}
