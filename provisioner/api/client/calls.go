package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// get asks for a value of the API. query may be nil.
func get[T any](ctx context.Context, c *Client, path string, query url.Values) (value T, err error) {
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	err = c.ask(ctx, callTimeout, http.MethodGet, api.Prefix+path, nil, &value)
	return value, err
}

// post sends a request, and returns the answer.
func post[T any](ctx context.Context, c *Client, timeout time.Duration, path string, request any) (value T, err error) {
	err = c.ask(ctx, timeout, http.MethodPost, api.Prefix+path, request, &value)
	return value, err
}

// do sends a command that has no answer.
func (c *Client) do(ctx context.Context, path string) error {
	return c.ask(ctx, callTimeout, http.MethodPost, api.Prefix+path, nil, nil)
}

func ofCluster(cluster string) url.Values { return url.Values{"cluster": {cluster}} }

func nodePath(cluster, node string) string {
	return "/nodes/" + url.PathEscape(cluster) + "/" + url.PathEscape(node)
}

// Plan returns what a run would do.
func (c *Client) Plan(ctx context.Context, r api.RunRequest) (api.PlanAnswer, error) {
	return post[api.PlanAnswer](ctx, c, planTimeout, "/plans", r)
}

// Planning returns the plans that the daemon is making.
func (c *Client) Planning(ctx context.Context) ([]api.Planning, error) {
	return get[[]api.Planning](ctx, c, "/plans", nil)
}

// Start begins the run of a confirmed plan, which r.Digest names. If the plan has changed, the Plan
// of the error is the new one. If other runs have the nodes, its Busy names them.
func (c *Client) Start(ctx context.Context, r api.RunRequest) (api.RunInfo, error) {
	return post[api.RunInfo](ctx, c, planTimeout, "/runs", r)
}

// Runs returns the runs that the daemon knows, the newest first.
func (c *Client) Runs(ctx context.Context) ([]api.RunInfo, error) {
	return get[[]api.RunInfo](ctx, c, "/runs", nil)
}

// Run returns the run with an id.
func (c *Client) Run(ctx context.Context, id string) (api.RunInfo, error) {
	return get[api.RunInfo](ctx, c, "/runs/"+url.PathEscape(id), nil)
}

// History returns the newest runs and upgrades of a cluster, the newest first. An empty name means
// every cluster.
func (c *Client) History(ctx context.Context, cluster string) ([]store.Past, error) {
	return get[[]store.Past](ctx, c, "/history", ofCluster(cluster))
}

// Stop interrupts the runs of a cluster.
func (c *Client) Stop(ctx context.Context, cluster string) error {
	return c.do(ctx, "/runs/"+url.PathEscape(cluster)+"/stop")
}

// Nodes returns the last known states of a cluster's nodes. An empty name means all nodes.
func (c *Client) Nodes(ctx context.Context, cluster string) ([]store.Node, error) {
	return get[[]store.Node](ctx, c, "/nodes", ofCluster(cluster))
}

// Fleet returns the nodes of a cluster in the daemon's inventory. An empty name means all nodes.
func (c *Client) Fleet(ctx context.Context, cluster string) ([]api.InventoryNode, error) {
	return get[[]api.InventoryNode](ctx, c, "/inventory/nodes", ofCluster(cluster))
}

// Detail returns everything that is known of a node.
func (c *Client) Detail(ctx context.Context, cluster, node string) (api.NodeDetail, error) {
	return get[api.NodeDetail](ctx, c, nodePath(cluster, node), nil)
}

// KernelLog returns the newest lines of a node's kernel log. The daemon asks the node for them.
func (c *Client) KernelLog(ctx context.Context, cluster, node string) ([]string, error) {
	return get[[]string](ctx, c, nodePath(cluster, node)+"/kernel-log", nil)
}

// Hardware returns the parts of a node's machine. The daemon asks its BMC for them.
func (c *Client) Hardware(ctx context.Context, cluster, node string) (bmc.Parts, error) {
	return get[bmc.Parts](ctx, c, nodePath(cluster, node)+"/hardware", nil)
}

// Collisions returns the values that several nodes share.
func (c *Client) Collisions(ctx context.Context) ([]api.Collision, error) {
	return get[[]api.Collision](ctx, c, "/collisions", nil)
}

// Unknown returns the machines that asked for a boot script and belong to no node of the inventory.
func (c *Client) Unknown(ctx context.Context) ([]store.Unknown, error) {
	return get[[]store.Unknown](ctx, c, "/unknown", nil)
}

// Holds returns the nodes on hold.
func (c *Client) Holds(ctx context.Context) ([]store.Hold, error) {
	return get[[]store.Hold](ctx, c, "/holds", nil)
}

// Machines returns the machines of the state. It also asks an older daemon, so that `provision bmc` respects its holds.
func (c *Client) Machines(ctx context.Context) (*machines.Known, error) {
	c = c.acceptingOlder()

	holds, err := c.Holds(ctx)
	if err != nil {
		return nil, err
	}
	pending, err := c.PendingRestores(ctx)
	if err != nil {
		return nil, err
	}
	outlets, err := c.Outlets(ctx)
	if err != nil {
		return nil, err
	}
	fallbacks, err := c.readFallbacks(ctx)
	if err != nil {
		return nil, err
	}
	all, err := get[[]store.Machine](ctx, c, "/machines", nil)
	known := machines.New(all, holds)
	return known.WithStale(pending.StaleMembers()).WithOutlets(outlets).WithFallbacks(fallbacks), err
}

// Hold puts a node on hold. The daemon records who did it.
func (c *Client) Hold(ctx context.Context, cluster, node, reason string) (store.Hold, error) {
	return post[store.Hold](ctx, c, callTimeout, nodePath(cluster, node)+"/hold", api.HoldRequest{Reason: reason})
}

// Release ends a hold.
func (c *Client) Release(ctx context.Context, cluster, node string) error {
	return c.do(ctx, nodePath(cluster, node)+"/release")
}

// Inventory returns which generation of the inventory is in use. It also asks an older daemon, so that a command that
// works alone still notices a stale clone.
func (c *Client) Inventory(ctx context.Context) (api.InventoryInfo, error) {
	return get[api.InventoryInfo](ctx, c.acceptingOlder(), "/inventory", nil)
}

// Login makes a link that signs one browser in to the dashboard, once. role is read or admin.
func (c *Client) Login(ctx context.Context, role string) (api.LoginLink, error) {
	return post[api.LoginLink](ctx, c, callTimeout, "/logins", api.LoginRequest{Role: role})
}

// Reload tells the daemon to read its tokens, its certificates and its inventory again.
func (c *Client) Reload(ctx context.Context) error { return c.do(ctx, "/reload") }

// Upgrades returns the newest rolling upgrade of every cluster that had one.
func (c *Client) Upgrades(ctx context.Context) ([]api.UpgradeInfo, error) {
	return get[[]api.UpgradeInfo](ctx, c, "/upgrades", nil)
}

// PlanUpgrade returns what an upgrade would do.
func (c *Client) PlanUpgrade(ctx context.Context, r api.UpgradeRequest) (api.UpgradePlanAnswer, error) {
	return post[api.UpgradePlanAnswer](ctx, c, planTimeout, "/upgrades/plans", r)
}

// StartUpgrade begins the upgrade of a confirmed plan, which r.Digest names.
func (c *Client) StartUpgrade(ctx context.Context, r api.UpgradeRequest) (api.UpgradeInfo, error) {
	return post[api.UpgradeInfo](ctx, c, planTimeout, "/upgrades", r)
}

// StopUpgrade interrupts the upgrade of a cluster.
func (c *Client) StopUpgrade(ctx context.Context, cluster string) error {
	return c.do(ctx, "/upgrades/"+url.PathEscape(cluster)+"/stop")
}

// AbandonUpgrade gives up an unfinished upgrade.
func (c *Client) AbandonUpgrade(ctx context.Context, cluster string) (api.UpgradeInfo, error) {
	return post[api.UpgradeInfo](ctx, c, callTimeout, "/upgrades/"+url.PathEscape(cluster)+"/abandon", nil)
}

// AbandonKind calls api.Controller.AbandonKind.
func (c *Client) AbandonKind(ctx context.Context, cluster, kind string) (api.UpgradeInfo, error) {
	return post[api.UpgradeInfo](ctx, c, callTimeout, "/upgrades/"+url.PathEscape(cluster)+"/abandon?kind="+url.QueryEscape(kind), nil)
}

// PlanRemoval returns what the removal of a node would do.
func (c *Client) PlanRemoval(ctx context.Context, r api.RemovalRequest) (api.RemovalPlanAnswer, error) {
	return post[api.RemovalPlanAnswer](ctx, c, planTimeout, "/removals/plans", r)
}

// StartRemoval begins the removal of a node.
func (c *Client) StartRemoval(ctx context.Context, r api.RemovalRequest) (api.RemovalInfo, error) {
	return post[api.RemovalInfo](ctx, c, planTimeout, "/removals", r)
}

// Removals returns the newest removal of each cluster.
func (c *Client) Removals(ctx context.Context) ([]api.RemovalInfo, error) {
	return get[[]api.RemovalInfo](ctx, c, "/removals", nil)
}

// Alive asks /healthz whether the daemon works, or should be restarted.
func (c *Client) Alive(ctx context.Context) (api.Health, error) { return c.health(ctx, "/healthz") }

// Ready asks /readyz whether the daemon may begin runs.
func (c *Client) Ready(ctx context.Context) (api.Health, error) { return c.health(ctx, "/readyz") }

func (c *Client) health(ctx context.Context, path string) (h api.Health, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := c.acceptingOlder().send(ctx, http.MethodGet, path, nil, "")
	if err != nil {
		return h, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusServiceUnavailable { // which is the answer of an unhealthy daemon
		if err := c.refusal(response); err != nil {
			return h, err
		}
	}
	err = c.read(ctx, response, &h)
	return h, err
}

// Backup writes a copy of the daemon's state to w. After an error, w may contain a part of the copy,
// which is useless.
func (c *Client) Backup(ctx context.Context, w io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	response, err := c.acceptingOlder().send(ctx, http.MethodGet, api.Prefix+"/backup", nil, "")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if err := c.refusal(response); err != nil {
		return err
	}
	watch := newWatchdog(c.Pace.Silence, cancel)
	defer watch.stop()
	body := &watchedReader{r: response.Body, watchdog: watch}
	_, err = io.Copy(w, body)
	if body.err != nil {
		return watch.explain(c.unreachable(ctx, fmt.Errorf("the copy was truncated: %w", body.err)))
	}
	return err
}

// FetchInventory has the daemon read its inventory, and returns the one in use afterwards. A caller with only read
// access gets the inventory that the daemon has.
func (c *Client) FetchInventory(ctx context.Context) (api.InventoryInfo, error) {
	info, err := post[api.InventoryInfo](ctx, c, planTimeout, "/inventory/fetch", nil)
	if errors.Is(err, api.ErrForbidden) {
		return c.Inventory(ctx)
	}
	return info, err
}

// readFallbacks returns those of each cluster's newest rollout.
func (c *Client) readFallbacks(ctx context.Context) (fallbacks []record.Fallback, err error) {
	rollouts, err := c.Upgrades(ctx)
	for _, u := range rollouts {
		for _, n := range u.Nodes {
			if n.Fallback != "" {
				fallbacks = append(fallbacks, record.Fallback{Cluster: u.Cluster, Node: n.Node, Since: n.Since, Version: n.Fallback})
			}
		}
	}
	return fallbacks, err
}

// Outlets returns what is known about the outlets of power drivers.
func (c *Client) Outlets(ctx context.Context) ([]store.Outlet, error) {
	return get[[]store.Outlet](ctx, c, "/outlets", nil)
}

// Statuses calls api.Controller.Statuses.
func (c *Client) Statuses(ctx context.Context, cluster string) ([]api.NodeStatus, error) {
	return get[[]api.NodeStatus](ctx, c, "/statuses", ofCluster(cluster))
}
