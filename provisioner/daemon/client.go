package daemon

import (
	"context"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Client is what a command asks of a daemon. *client.Client reaches the daemon of another process, and
// documents the methods. *Own is the daemon in the command's own process.
type Client interface {
	Nodes(ctx context.Context, cluster string) ([]store.Node, error)
	Detail(ctx context.Context, cluster, node string) (api.NodeDetail, error)
	Unknown(ctx context.Context) ([]store.Unknown, error)
	History(ctx context.Context, cluster string) ([]store.Past, error)
	StreamEvents(ctx context.Context, o api.StreamOptions, visit func(api.Event) error) error

	Machines(ctx context.Context) (*machines.Known, error)
	Holds(ctx context.Context) ([]store.Hold, error)
	Hold(ctx context.Context, cluster, node, reason string) (store.Hold, error)
	Release(ctx context.Context, cluster, node string) error

	Plan(ctx context.Context, r api.RunRequest) (api.PlanAnswer, error)
	Planning(ctx context.Context) ([]api.Planning, error)
	Start(ctx context.Context, r api.RunRequest) (api.RunInfo, error)
	Wait(ctx context.Context, id string) (api.RunInfo, error)

	PlanUpgrade(ctx context.Context, r api.UpgradeRequest) (api.UpgradePlanAnswer, error)
	StartUpgrade(ctx context.Context, r api.UpgradeRequest) (api.UpgradeInfo, error)
	WaitUpgrade(ctx context.Context, cluster, id string) (api.UpgradeInfo, error)
	AbandonUpgrade(ctx context.Context, cluster string) (api.UpgradeInfo, error)

	PlanRemoval(ctx context.Context, r api.RemovalRequest) (api.RemovalPlanAnswer, error)
	StartRemoval(ctx context.Context, r api.RemovalRequest) (api.RemovalInfo, error)
	WaitRemoval(ctx context.Context, id string) (api.RemovalInfo, error)
}

var (
	_ Client = (*client.Client)(nil)
	_ Client = (*Own)(nil)
)
