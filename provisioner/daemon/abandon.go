package daemon

import (
	"cmp"
	"context"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// AbandonJob gives up an open job that is not running. It touches no machine, and lifts no suspension.
func (d *Daemon) AbandonJob(ctx context.Context, cluster, id string) (abandoned api.AbandonedJob, err error) {
	if j := d.jobs.findJob(id); j != nil && j.active() {
		return abandoned, j.busy()
	}
	c, run, err := d.readStoppedJobs(cluster)
	if err != nil {
		return abandoned, err
	}
	i := slices.IndexFunc(c.Open, func(j record.OpenJob) bool { return j.Run == id })
	if i < 0 {
		return abandoned, api.NotFound("%s has no stopped job %s: %s shows the open ones", cluster, id, advice.Status.Of(cluster).Inline())
	}
	abandoned.OpenJob = showOpenJob(c.Open[i])
	switch {
	case run.ID == id && run.unfinished():
		abandoned.Rollout = &api.UpgradeInfo{}
		*abandoned.Rollout, err = d.AbandonUpgrade(ctx, cluster)
	case c.Restore != nil && c.Restore.Run == id:
		abandoned.Restore = &api.RestoreInfo{}
		*abandoned.Restore, err = d.AbandonRestore(ctx, cluster)
		return abandoned, err
	}
	if err != nil {
		return abandoned, err
	}
	return abandoned, d.giveUpOrder(ctx, cluster, c.Open[i])
}

// closeUnbegun gives up the newest of some stopped jobs, for a caller whose engine has none. It returns the zero value if there is none.
func (d *Daemon) closeUnbegun(ctx context.Context, cluster string, selects func(record.OpenJob) bool) (record.OpenJob, error) {
	c, _, err := d.readStoppedJobs(cluster)
	if err != nil {
		return record.OpenJob{}, err
	}
	for _, j := range slices.Backward(c.Open) {
		if selects(j) {
			return j, d.giveUpOrder(ctx, cluster, j)
		}
	}
	return record.OpenJob{}, nil
}

func (d *Daemon) giveUpOrder(ctx context.Context, cluster string, j record.OpenJob) error {
	if len(j.Targets) > 0 && len(d.jobs.activeJobs(cluster)) == 0 { // an active job has run them, and owes its own
		if err := d.endOwedHooks(cluster); err != nil {
			return err
		}
	}
	if err := d.history.settleKilled(cluster, j.Run); err != nil {
		return err
	}
	if err := d.open.closeJobs(cluster, func(other record.OpenJob) bool { return other.Run == j.Run }); err != nil {
		return err
	}
	d.events.announce(cluster, j.Run, lifecycle.Held, kinds.NameJob(j.Kind, j.Run, j.Nodes)+" was given up by "+cmp.Or(api.Caller(ctx), "an operator"), nil)
	d.comparisons.compareSoon(cluster)
	return nil
}

// endOwedHooks leaves them to the leader of the site, if that is another controller.
func (d *Daemon) endOwedHooks(cluster string) error {
	l, _ := d.leadership.current()
	if l == nil {
		return nil
	}
	return d.rollouts.endRemovalHooks(l, cluster)
}

// AbandonJob is that of Daemon, in the name of the user.
func (o *Own) AbandonJob(ctx context.Context, cluster, id string) (api.AbandonedJob, error) {
	return o.Daemon.AbandonJob(api.OnBehalfOf(ctx, o.user), cluster, id)
}
