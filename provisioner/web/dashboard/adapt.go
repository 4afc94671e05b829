package dashboard

import (
	"context"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/util/adapt"
	"github.com/talos-provision/provision/provisioner/web"
)

// controller has every call that a snapshot makes. The daemon has them all.
type controller struct {
	Controller
	jobLister
	web.ClusterHealthReader
	web.StatusReader
	backupWatcher
	comparisonKeeper
	suspensionReader
	restoreReader
	rotationReader
	// jobs also has the runs of a Controller that is no web.JobManager. Those are listed, but are no basis for a condition.
	jobs web.JobManager
	// conditions is nil if they have to be computed from the other calls.
	conditions web.ConditionReader
}

type jobLister interface {
	Jobs(ctx context.Context, cluster string) ([]web.Job, error)
}

type suspensionReader interface {
	Suspensions(ctx context.Context) ([]web.Suspension, error)
}

type restoreReader interface {
	PendingRestores(ctx context.Context) (web.PendingRestores, error)
}

type rotationReader interface {
	UnfinishedRotations(ctx context.Context) (map[string]*record.Rotation, error)
}

func adaptController(c Controller) controller {
	return controller{
		Controller:          c,
		jobLister:           adapt.Or[jobLister](c, absent{}),
		jobs:                web.JobsOf(c),
		ClusterHealthReader: adapt.Or[web.ClusterHealthReader](c, absent{}),
		StatusReader:        adapt.Or[web.StatusReader](c, absent{}),
		backupWatcher:       adapt.Or[backupWatcher](c, absent{}),
		comparisonKeeper:    adapt.Or[comparisonKeeper](c, absent{}),
		suspensionReader:    adapt.Or[suspensionReader](c, absent{}),
		restoreReader:       adapt.Or[restoreReader](c, absent{}),
		rotationReader:      adapt.Or[rotationReader](c, absent{}),
		conditions:          adapt.Or[web.ConditionReader](c, nil),
	}
}

// absent stands in for the methods that another program's Controller lacks. It has nothing to show.
type absent struct{}

func (absent) BackupStatuses(context.Context) ([]web.BackupStatus, error)          { return nil, nil }
func (absent) ClusterHealths(context.Context, string) ([]web.ClusterHealth, error) { return nil, nil }
func (absent) Comparisons(context.Context) ([]web.Comparison, error)               { return nil, nil }
func (absent) Jobs(context.Context, string) ([]web.Job, error)                     { return nil, nil }
func (absent) Statuses(context.Context, string) ([]web.NodeStatus, error)          { return nil, nil }
func (absent) Suspensions(context.Context) ([]web.Suspension, error)               { return nil, nil }
func (absent) PendingRestores(context.Context) (web.PendingRestores, error) {
	return web.PendingRestores{}, nil
}
func (absent) UnfinishedRotations(context.Context) (map[string]*record.Rotation, error) {
	return nil, nil
}
