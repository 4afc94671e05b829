package web

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/cluster/pending"
	"github.com/talos-provision/provision/internal/util/adapt"
	"github.com/talos-provision/provision/provisioner/store"
)

// controller has every call that the API serves. The daemon has them all.
type controller struct {
	Controller
	JobManager
	BackupKeeper
	ClusterHealthReader
	Comparer
	ConditionReader
	KindAbandoner
	PartsReader
	PendingKeeper
	Restorer
	Resumer
	StatusReader
	SurvivorSaver
	Suspender
	Wiper
	commitPlanner
	comparisonKeeper
	diagnoser
	inventoryFetcher
	jobAbandoner
	machineKeeper
	outletKeeper
	restoreKeeper
}

func adaptController(c Controller) controller {
	return controller{
		Controller:          c,
		JobManager:          JobsOf(c),
		BackupKeeper:        adapt.Or[BackupKeeper](c, absent{}),
		ClusterHealthReader: adapt.Or[ClusterHealthReader](c, absent{}),
		Comparer:            adapt.Or[Comparer](c, absent{}),
		ConditionReader:     adapt.Or[ConditionReader](c, absent{}),
		KindAbandoner:       adapt.Or[KindAbandoner](c, absent{}),
		PartsReader:         adapt.Or[PartsReader](c, absent{}),
		PendingKeeper:       adapt.Or[PendingKeeper](c, absent{}),
		Restorer:            adapt.Or[Restorer](c, absent{}),
		Resumer:             adapt.Or[Resumer](c, absent{}),
		StatusReader:        adapt.Or[StatusReader](c, absent{}),
		SurvivorSaver:       adapt.Or[SurvivorSaver](c, absent{}),
		Suspender:           adapt.Or[Suspender](c, absent{}),
		Wiper:               adapt.Or[Wiper](c, absent{}),
		commitPlanner:       adapt.Or[commitPlanner](c, absent{}),
		comparisonKeeper:    adapt.Or[comparisonKeeper](c, absent{}),
		diagnoser:           adapt.Or[diagnoser](c, absent{}),
		inventoryFetcher:    adapt.Or[inventoryFetcher](c, absent{}),
		jobAbandoner:        adapt.Or[jobAbandoner](c, absent{}),
		machineKeeper:       adapt.Or[machineKeeper](c, absent{}),
		outletKeeper:        adapt.Or[outletKeeper](c, absent{}),
		restoreKeeper:       adapt.Or[restoreKeeper](c, absent{}),
	}
}

// absent stands in for the methods that another program's Controller lacks. It has nothing to show, and refuses all work.
type absent struct{}

func errNoBackups() error     { return NotFound("this daemon keeps no etcd backups") }
func errCannotSuspend() error { return NotFound("this daemon cannot suspend clusters") }

func errCannot(do string) error {
	return Unavailable(errors.New("this controller cannot "+do), "use the daemon of the cluster's site")
}

func (absent) BackupStatuses(context.Context) ([]BackupStatus, error)          { return nil, nil }
func (absent) ClusterHealths(context.Context, string) ([]ClusterHealth, error) { return nil, nil }
func (absent) Comparisons(context.Context) ([]Comparison, error)               { return nil, nil }
func (absent) Conditions(context.Context, string) ([]Condition, error)         { return nil, nil }
func (absent) Outlets(context.Context) ([]store.Outlet, error)                 { return nil, nil }
func (absent) PendingKeys(context.Context) (pending.Book, error)               { return pending.Book{}, nil }
func (absent) PlanResume(context.Context, string) (Resumption, error)          { return Resumption{}, nil }
func (absent) Statuses(context.Context, string) ([]NodeStatus, error)          { return nil, nil }
func (absent) Suspensions(context.Context) ([]Suspension, error)               { return nil, nil }
func (absent) Snapshots(context.Context, string) ([]Snapshot, error)           { return nil, errNoBackups() }
func (absent) Resume(context.Context, string) ([]Suspension, error)            { return nil, errCannotSuspend() }
func (absent) Restores(context.Context) ([]RestoreInfo, error)                 { return nil, errCannot("restore etcd") }
func (absent) Wipes(context.Context) ([]WipeInfo, error)                       { return nil, errCannot("wipe disks") }
func (absent) PendingRestores(context.Context) (PendingRestores, error) {
	return PendingRestores{Unfinished: []UnfinishedRestore{}, Stale: []StaleMachine{}}, nil
}
func (absent) TakeSnapshot(context.Context, string) (TakenSnapshot, error) {
	return TakenSnapshot{}, errNoBackups()
}
func (absent) TakeSnapshotWithoutQuorum(context.Context, string) (TakenSnapshot, error) {
	return TakenSnapshot{}, errNoBackups()
}
func (absent) VerifySnapshot(context.Context, string, VerifyRequest) (VerifiedSnapshot, error) {
	return VerifiedSnapshot{}, errNoBackups()
}
func (absent) PlanRestore(context.Context, RestoreRequest) (RestorePlan, error) {
	return RestorePlan{}, errCannot("restore etcd")
}
func (absent) StartRestore(context.Context, RestoreRequest) (RestoreInfo, error) {
	return RestoreInfo{}, errCannot("restore etcd")
}
func (absent) AbandonRestore(context.Context, string) (RestoreInfo, error) {
	return RestoreInfo{}, errCannot("restore etcd")
}
func (absent) PlanWipe(context.Context, WipeRequest) (WipePlan, error) {
	return WipePlan{}, errCannot("wipe disks")
}
func (absent) StartWipe(context.Context, WipeRequest) (WipeInfo, error) {
	return WipeInfo{}, errCannot("wipe disks")
}
func (absent) Suspend(context.Context, string, string) (Suspension, error) {
	return Suspension{}, errCannotSuspend()
}
func (absent) CleanUp(context.Context, string) (Cleanup, error) {
	return Cleanup{}, NotFound("this daemon cannot clean up after rollouts")
}
func (absent) AbandonJob(context.Context, string, string) (AbandonedJob, error) {
	return AbandonedJob{}, NotFound("this daemon keeps no list of open jobs")
}
func (absent) AbandonKind(context.Context, string, string) (UpgradeInfo, error) {
	return UpgradeInfo{}, NotFound("this daemon cannot abandon a rollout by its kind")
}
func (absent) Compare(context.Context, string) (Comparison, error) {
	return Comparison{}, NotFound("this daemon does not compare clusters with the inventory")
}
func (absent) PlanCommit(context.Context, string, string) (CommitPlan, error) {
	return CommitPlan{}, NotFound("this daemon does not plan commits")
}
func (absent) Hardware(context.Context, string, string) (bmc.Parts, error) {
	return bmc.Parts{}, Unavailable(errors.New("this controller does not query BMCs for hardware"), "use the daemon of the node's site")
}

func (absent) Diagnose(context.Context, string) (Condition, error) {
	return Condition{}, NotFound("this controller does not probe its nodes on request")
}

func (absent) FetchInventory(context.Context) (InventoryInfo, error) {
	return InventoryInfo{}, NotFound("this controller does not fetch its inventory on request")
}

func (absent) StoredMachines(context.Context) ([]store.Machine, error) {
	return nil, NotFound("this controller does not list its machines")
}
