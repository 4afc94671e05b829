package api

import (
	"context"
	"io"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Controller is the daemon behind the API. Its methods are called concurrently. Caller(ctx) returns
// for whom. An *Error is sent to the client as it is. Every other error is sent as an internal one
// with its text, so it must not contain a secret (I9).
//
// If a method takes the name of a cluster and returns a list, an empty name means all clusters. Snapshots and Resume need a name.
type Controller interface {
	// The daemon and its inventory

	// Health returns what works and what does not. It must be quick, because load balancers ask
	// often.
	Health(ctx context.Context) []Check
	// Inventory returns which generation of the inventory is in use, and which one was refused.
	Inventory(ctx context.Context) (InventoryInfo, error)
	// FetchInventory reads the inventory now, and returns the one in use afterwards. Unlike Reload, it makes no work due.
	FetchInventory(ctx context.Context) (InventoryInfo, error)
	// Reload reads the inventory now.
	Reload(ctx context.Context) error
	// Backup writes a consistent copy of the state.
	Backup(ctx context.Context, w io.Writer) error
	// Events visits all events after a number, in order. With follow, it continues with new events
	// until ctx ends. visit may block as long as its reader is slow, so no run may wait for it. It
	// returns an error if the reader is gone.
	Events(ctx context.Context, after uint64, follow bool, visit func(seq uint64, e store.Event) error) error

	// Nodes and their machines

	// Fleet returns the nodes of a cluster in the inventory.
	Fleet(ctx context.Context, cluster string) ([]InventoryNode, error)
	// Nodes returns the last known states of a cluster's nodes.
	Nodes(ctx context.Context, cluster string) ([]store.Node, error)
	// Statuses returns the health and the sync status of the inventory's nodes.
	Statuses(ctx context.Context, cluster string) ([]NodeStatus, error)
	// Detail returns everything that is known of a node. It returns ErrNotFound if neither the
	// inventory nor the state has the node.
	Detail(ctx context.Context, cluster, node string) (NodeDetail, error)
	// KernelLog returns the newest lines of a node's kernel log. It returns ErrUnavailable if the
	// node does not answer.
	KernelLog(ctx context.Context, cluster, node string) ([]string, error)
	// Hardware asks the BMC of a node for the parts of its machine.
	Hardware(ctx context.Context, cluster, node string) (bmc.Parts, error)
	// StoredMachines returns the machines that the state knows.
	StoredMachines(ctx context.Context) ([]store.Machine, error)
	// Outlets returns what is known about the outlets of power drivers.
	Outlets(ctx context.Context) ([]store.Outlet, error)
	// Unknown returns the machines that asked for a boot script and belong to no node of the
	// inventory.
	Unknown(ctx context.Context) ([]store.Unknown, error)
	// Collisions returns the values that several nodes share, those of the strongest key first.
	Collisions(ctx context.Context) ([]Collision, error)
	// Holds returns the nodes on hold. No run may touch them.
	Holds(ctx context.Context) ([]store.Hold, error)
	// Hold puts a node on hold. By and Since are set.
	Hold(ctx context.Context, h store.Hold) error
	// Release ends a hold. It returns ErrNotFound if there is none.
	Release(ctx context.Context, cluster, node string) error

	// Clusters

	// Conditions returns what runs on each cluster, and what blocks it.
	Conditions(ctx context.Context, cluster string) ([]Condition, error)
	// Diagnose returns the condition of a cluster after a new probe of its nodes.
	Diagnose(ctx context.Context, cluster string) (Condition, error)
	// ClusterHealths returns the verdicts on the probed clusters that have members, by name.
	ClusterHealths(ctx context.Context, cluster string) ([]ClusterHealth, error)
	// Comparisons returns the last comparison of each cluster with the inventory.
	Comparisons(ctx context.Context) ([]Comparison, error)
	// Compare compares the selected nodes of a cluster with the inventory now. It changes nothing. An upgrade that one of them
	// needs is shown with all of its nodes, because each of those may block it.
	Compare(ctx context.Context, cluster string, selection NodeSelection) (Comparison, error)
	// PlanCommit returns what a commit that is not in use would change in a cluster. It stores nothing.
	PlanCommit(ctx context.Context, cluster, commit string) (CommitPlan, error)
	// PendingKeys returns the state's record of the config keys that may be pending.
	PendingKeys(ctx context.Context) (pending.Book, error)

	// Jobs of every kind

	// Jobs returns the history of a cluster, or of all clusters for "", the newest first.
	Jobs(ctx context.Context, cluster string) ([]Job, error)
	// History returns the newest runs and upgrades of a cluster, the newest first.
	History(ctx context.Context, cluster string) ([]store.Past, error)
	// StopJob interrupts an active job so that it can be continued, suspends its cluster, and returns when it has ended. It
	// returns ErrNotFound for any other job.
	StopJob(ctx context.Context, id string) error
	// Stop interrupts the runs of a cluster. They can be continued later. It returns ErrNotFound if
	// there is none.
	Stop(ctx context.Context, cluster string) error
	// AbandonJob gives up an open job that is not running. It touches no machine, and lifts no suspension.
	AbandonJob(ctx context.Context, cluster, id string) (AbandonedJob, error)

	// Suspensions

	// Suspensions returns the suspensions by cluster, the oldest first.
	Suspensions(ctx context.Context) ([]Suspension, error)
	// Suspend interrupts the automatic work on a cluster, and forbids more until Resume.
	Suspend(ctx context.Context, cluster, reason string) (Suspension, error)
	// Resume ends all suspensions of a cluster, and returns them. A cluster without any is no error.
	Resume(ctx context.Context, cluster string) ([]Suspension, error)
	// PlanResume returns how the stopped work of a cluster goes on. It contacts no machine, and changes nothing.
	PlanResume(ctx context.Context, cluster string) (Resumption, error)
	// CleanUp ends a withdrawn rollout, and uncordons the healthy nodes that provision has cordoned.
	CleanUp(ctx context.Context, cluster string) (Cleanup, error)

	// Installations

	// Plan returns what a run would do. It changes nothing.
	Plan(ctx context.Context, r RunRequest) (PlanAnswer, error)
	// Planning returns the plans that are being made.
	Planning(ctx context.Context) ([]Planning, error)
	// Start begins the run whose plan has r.Digest. It returns at once, and the run continues after
	// ctx has ended. It returns PlanChanged if the plan has changed, and BusyWith if other runs have
	// the nodes.
	Start(ctx context.Context, r RunRequest) (RunInfo, error)
	// Runs returns the known runs, the newest first.
	Runs(ctx context.Context) ([]RunInfo, error)

	// Rollouts

	// PlanUpgrade returns what a rolling upgrade would do. It changes nothing.
	PlanUpgrade(ctx context.Context, r UpgradeRequest) (UpgradePlanAnswer, error)
	// StartUpgrade begins the upgrade whose plan has r.Digest. It continues after ctx has ended. It
	// returns ErrPlanChanged if the plan has changed.
	StartUpgrade(ctx context.Context, r UpgradeRequest) (UpgradeInfo, error)
	// Upgrades returns the newest rolling upgrade of every cluster that had one.
	Upgrades(ctx context.Context) ([]UpgradeInfo, error)
	// StopUpgrade interrupts the upgrade of a cluster. It can be continued later. It returns
	// ErrNotFound if there is none.
	StopUpgrade(ctx context.Context, cluster string) error
	// AbandonUpgrade gives up an unfinished upgrade.
	AbandonUpgrade(ctx context.Context, cluster string) (UpgradeInfo, error)
	// AbandonKind is AbandonUpgrade, but refuses a rollout of another kind.
	AbandonKind(ctx context.Context, cluster, kind string) (UpgradeInfo, error)

	// Removals and wipes

	// PlanRemoval returns what the removal of a node from its cluster would do. It changes nothing.
	PlanRemoval(ctx context.Context, r RemovalRequest) (RemovalPlanAnswer, error)
	// StartRemoval begins a removal. It returns at once, and the removal continues after ctx has
	// ended.
	StartRemoval(ctx context.Context, r RemovalRequest) (RemovalInfo, error)
	// Removals returns the newest removal of each cluster that this process has begun.
	Removals(ctx context.Context) ([]RemovalInfo, error)
	// PlanWipe reads the node's disks. It changes nothing.
	PlanWipe(ctx context.Context, r WipeRequest) (WipePlan, error)
	// StartWipe plans a wipe again, and begins it in the background.
	StartWipe(ctx context.Context, r WipeRequest) (WipeInfo, error)
	// Wipes returns the newest wipe of each cluster that this process has begun.
	Wipes(ctx context.Context) ([]WipeInfo, error)

	// Backups and restores of etcd

	// BackupStatuses returns the clusters that have or need backups. Only the daemon that leads a site knows any.
	BackupStatuses(ctx context.Context) ([]BackupStatus, error)
	// Snapshots returns the etcd snapshots of a cluster, the newest first.
	Snapshots(ctx context.Context, cluster string) ([]Snapshot, error)
	// TakeSnapshot stores a snapshot of the etcd of a cluster now.
	TakeSnapshot(ctx context.Context, cluster string) (TakenSnapshot, error)
	// TakeSnapshotWithoutQuorum is like TakeSnapshot, but also accepts a member without a quorum that is ahead of the newest snapshot.
	TakeSnapshotWithoutQuorum(ctx context.Context, cluster string) (TakenSnapshot, error)
	// VerifySnapshot checks that a snapshot can be read and restored.
	VerifySnapshot(ctx context.Context, cluster string, r VerifyRequest) (VerifiedSnapshot, error)
	// PlanRestore verifies the snapshot and observes the control planes. It changes nothing.
	PlanRestore(ctx context.Context, r RestoreRequest) (RestorePlan, error)
	// StartRestore plans a restore again, and begins or continues it in the background.
	StartRestore(ctx context.Context, r RestoreRequest) (RestoreInfo, error)
	// Restores returns the newest restore of each cluster that this process has begun.
	Restores(ctx context.Context) ([]RestoreInfo, error)
	// PendingRestores returns what restores have left to do.
	PendingRestores(ctx context.Context) (PendingRestores, error)
	// AbandonRestore forgets the unfinished restore of a cluster, and touches no node.
	AbandonRestore(ctx context.Context, cluster string) (RestoreInfo, error)
}
