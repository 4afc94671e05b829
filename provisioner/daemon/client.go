package daemon

import (
	"context"

	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// Client is what a command asks of a daemon. *web.Client reaches the daemon of another process, and
// documents the methods. *Own is the daemon in the command's own process.
type Client interface {
	Nodes(ctx context.Context, cluster string) ([]store.Node, error)
	Detail(ctx context.Context, cluster, node string) (web.NodeDetail, error)
	Unknown(ctx context.Context) ([]store.Unknown, error)
	History(ctx context.Context, cluster string) ([]store.Past, error)
	StreamEvents(ctx context.Context, o web.StreamOptions, visit func(web.Event) error) error

	Machines(ctx context.Context) (*machines.Known, error)
	Holds(ctx context.Context) ([]store.Hold, error)
	Hold(ctx context.Context, cluster, node, reason string) (store.Hold, error)
	Release(ctx context.Context, cluster, node string) error

	Plan(ctx context.Context, r web.RunRequest) (web.PlanAnswer, error)
	Planning(ctx context.Context) ([]web.Planning, error)
	Start(ctx context.Context, r web.RunRequest) (web.RunInfo, error)
	Wait(ctx context.Context, id string) (web.RunInfo, error)

	PlanUpgrade(ctx context.Context, r web.UpgradeRequest) (web.UpgradePlanAnswer, error)
	StartUpgrade(ctx context.Context, r web.UpgradeRequest) (web.UpgradeInfo, error)
	WaitUpgrade(ctx context.Context, cluster, id string) (web.UpgradeInfo, error)
	AbandonUpgrade(ctx context.Context, cluster string) (web.UpgradeInfo, error)

	PlanRemoval(ctx context.Context, r web.RemovalRequest) (web.RemovalPlanAnswer, error)
	StartRemoval(ctx context.Context, r web.RemovalRequest) (web.RemovalInfo, error)
	WaitRemoval(ctx context.Context, id string) (web.RemovalInfo, error)
}

var (
	_ Client = (*web.Client)(nil)
	_ Client = (*Own)(nil)
)
