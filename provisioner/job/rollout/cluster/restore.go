package cluster

import (
	"context"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/restore"
)

// Restore replaces the etcd of a cluster by one with the data of a snapshot.
type Restore struct {
	*restore.Restore
	digest string
}

// NewRestore reads the request. by names the person who asks. The request in the options is ignored.
func NewRestore(_ context.Context, o Options, request api.RestoreRequest, by string) (*Restore, error) {
	o.Request = api.UpgradeRequest{Cluster: request.Cluster}
	c := o.handle()
	repository, err := o.repository(c)
	if err != nil {
		return nil, api.Invalid(err, "")
	}
	restore, err := restore.New(c, restore.Options{
		Request: request, By: by, Backups: repository,
		RebootTimeout: o.Config.RebootTimeout, VerifyTimeout: o.Config.VerifyTimeout, Grace: o.Config.Grace,
	})
	if err != nil {
		return nil, err
	}
	return &Restore{restore, request.Digest}, nil
}

// Run is for callers without a daemon. It plans the restore, and executes it if the plan has the digest of the request.
// makeWay ends other work on the cluster, after everything has been checked (I12).
func (r *Restore) Run(ctx context.Context, makeWay func(context.Context, api.RestorePlan) error) error {
	plan, err := r.Plan(ctx)
	switch {
	case err != nil:
		return err
	case len(plan.Refusals) > 0:
		return live.Refused("refused, and nothing was touched: " + plan.Refusals[0].Text)
	case plan.Digest != r.digest:
		return live.Refused("the plan has changed since it was confirmed, and nothing was touched: run this again")
	}
	if err := makeWay(ctx, plan); err != nil {
		return err
	}
	return r.Execute(ctx)
}
