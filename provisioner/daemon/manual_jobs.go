package daemon

import (
	"context"
	"maps"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
)

// manualJobs makes the removals, wipes and restores.
type manualJobs struct {
	*environment
	inventory  *inventorySync
	leadership *siteLeadership
	jobs       *jobTable
	open       *openJobs
	rollouts   *rolloutRunner
	events     *eventLog
	suspender  *suspender
	runner     *jobRunner
}

// manualJob is a kind of job that only a request starts, and that the daemon never continues: a removal, a wipe or a restore.
// R is its request in the API, and Info is how the API shows it.
type manualJob[R any, Op operation, Info any] struct {
	// build plans nothing yet. The files of its generation stay until ctx ends.
	build    func(d *manualJobs, ctx context.Context, r R, by string) (Op, error)
	describe func(j *job, active bool) Info
}

// plan returns a planned operation. busy is the answer that start would give because of another job, or nil.
func (k manualJob[R, Op, Info]) plan(ctx context.Context, mj *manualJobs, cluster string, r R) (op Op, busy *api.Error, err error) {
	if _, err := mj.leadership.leader(); err != nil {
		return op, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if op, err = k.build(mj, ctx, r, api.Caller(ctx)); err != nil {
		return op, nil, err
	}
	busy, err = mj.runner.preview(ctx, cluster, op)
	return op, busy, err
}

func (k manualJob[R, Op, Info]) start(ctx context.Context, mj *manualJobs, digest string, r R) (none Info, _ error) {
	j, err := mj.runner.submit(ctx, digest, func(running context.Context, _ *leading) (*job, error) {
		op, err := k.build(mj, running, r, api.Caller(ctx))
		return &job{op: op}, err
	})
	if err != nil {
		return none, err
	}
	return k.describe(j, true), nil
}

// list returns the newest job of each cluster, sorted by cluster.
func (k manualJob[R, Op, Info]) list(mj *manualJobs) []Info {
	newest := newestJobsOf[Op](mj.jobs)
	all := make([]Info, 0, len(newest))
	for _, cluster := range slices.Sorted(maps.Keys(newest)) {
		j := newest[cluster].job
		all = append(all, k.describe(j, j.active()))
	}
	return all
}

func (k manualJob[R, Op, Info]) wait(ctx context.Context, o *Own, id string) (none Info, _ error) {
	j, err := await[Op](ctx, o, id)
	if err != nil {
		return none, err
	}
	return k.describe(j.job, false), nil
}
