package client

import (
	"context"
	"net/url"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

func snapshotsPath(cluster string) string {
	return "/clusters/" + url.PathEscape(cluster) + "/snapshots"
}

// BackupStatuses calls api.Controller.BackupStatuses.
func (c *Client) BackupStatuses(ctx context.Context) ([]api.BackupStatus, error) {
	return get[[]api.BackupStatus](ctx, c, "/etcd-backups", nil)
}

// Snapshots calls api.Controller.Snapshots.
func (c *Client) Snapshots(ctx context.Context, cluster string) ([]api.Snapshot, error) {
	return get[[]api.Snapshot](ctx, c, snapshotsPath(cluster), nil)
}

// TakeSnapshot calls api.Controller.TakeSnapshot.
func (c *Client) TakeSnapshot(ctx context.Context, cluster string) (api.TakenSnapshot, error) {
	return post[api.TakenSnapshot](ctx, c, planTimeout, snapshotsPath(cluster), nil)
}

// TakeSnapshotWithoutQuorum calls api.Controller.TakeSnapshotWithoutQuorum.
func (c *Client) TakeSnapshotWithoutQuorum(ctx context.Context, cluster string) (api.TakenSnapshot, error) {
	return post[api.TakenSnapshot](ctx, c, planTimeout, snapshotsPath(cluster)+"/without-quorum", nil)
}

// VerifySnapshot calls api.Controller.VerifySnapshot.
func (c *Client) VerifySnapshot(ctx context.Context, cluster string, r api.VerifyRequest) (api.VerifiedSnapshot, error) {
	return post[api.VerifiedSnapshot](ctx, c, planTimeout, snapshotsPath(cluster)+"/verify", r)
}

// restorePlanTimeout allows for the download of a large snapshot.
const restorePlanTimeout = 30 * time.Minute

// PlanRestore calls api.Controller.PlanRestore.
func (c *Client) PlanRestore(ctx context.Context, r api.RestoreRequest) (api.RestorePlan, error) {
	return post[api.RestorePlan](ctx, c, restorePlanTimeout, "/restores/plans", r)
}

// StartRestore calls api.Controller.StartRestore.
func (c *Client) StartRestore(ctx context.Context, r api.RestoreRequest) (api.RestoreInfo, error) {
	return post[api.RestoreInfo](ctx, c, restorePlanTimeout, "/restores", r)
}

// Restores calls api.Controller.Restores.
func (c *Client) Restores(ctx context.Context) ([]api.RestoreInfo, error) {
	return get[[]api.RestoreInfo](ctx, c, "/restores", nil)
}

// AbandonRestore calls api.Controller.AbandonRestore.
func (c *Client) AbandonRestore(ctx context.Context, cluster string) (api.RestoreInfo, error) {
	return post[api.RestoreInfo](ctx, c, planTimeout, "/restores/"+url.PathEscape(cluster)+"/abandon", nil)
}

// WaitRestore waits for the end of a restore. A daemon that was restarted does not continue it.
func (c *Client) WaitRestore(ctx context.Context, id string) (api.RestoreInfo, error) {
	return waitListed(ctx, c, c.Restores, func(r api.RestoreInfo) (bool, bool) { return r.ID == id, !r.Active }, errRestarted("restore", id))
}

// PendingRestores returns what restores have left to do.
func (c *Client) PendingRestores(ctx context.Context) (api.PendingRestores, error) {
	return get[api.PendingRestores](ctx, c, "/restores/pending", nil)
}
