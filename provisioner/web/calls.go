package web

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// get asks for a value of the API. query may be nil.
func get[T any](ctx context.Context, c *Client, path string, query url.Values) (value T, err error) {
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	err = c.ask(ctx, callTimeout, http.MethodGet, Prefix+path, nil, &value)
	return value, err
}

// post sends a request, and returns the answer.
func post[T any](ctx context.Context, c *Client, timeout time.Duration, path string, request any) (value T, err error) {
	err = c.ask(ctx, timeout, http.MethodPost, Prefix+path, request, &value)
	return value, err
}

// do sends a command that has no answer.
func (c *Client) do(ctx context.Context, path string) error {
	return c.ask(ctx, callTimeout, http.MethodPost, Prefix+path, nil, nil)
}

func ofCluster(cluster string) url.Values { return url.Values{"cluster": {cluster}} }

func nodePath(cluster, node string) string {
	return "/nodes/" + url.PathEscape(cluster) + "/" + url.PathEscape(node)
}

// Plan returns what a run would do.
func (c *Client) Plan(ctx context.Context, r RunRequest) (PlanAnswer, error) {
	return post[PlanAnswer](ctx, c, planTimeout, "/plans", r)
}

// Planning returns the plans that the daemon is making.
func (c *Client) Planning(ctx context.Context) ([]Planning, error) {
	return get[[]Planning](ctx, c, "/plans", nil)
}

// Start begins the run of a confirmed plan, which r.Digest names. If the plan has changed, the Plan
// of the error is the new one. If other runs have the nodes, its Busy names them.
func (c *Client) Start(ctx context.Context, r RunRequest) (RunInfo, error) {
	return post[RunInfo](ctx, c, planTimeout, "/runs", r)
}

// Runs returns the runs that the daemon knows, the newest first.
func (c *Client) Runs(ctx context.Context) ([]RunInfo, error) {
	return get[[]RunInfo](ctx, c, "/runs", nil)
}

// Run returns the run with an id.
func (c *Client) Run(ctx context.Context, id string) (RunInfo, error) {
	return get[RunInfo](ctx, c, "/runs/"+url.PathEscape(id), nil)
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
func (c *Client) Fleet(ctx context.Context, cluster string) ([]InventoryNode, error) {
	return get[[]InventoryNode](ctx, c, "/inventory/nodes", ofCluster(cluster))
}

// Detail returns everything that is known of a node.
func (c *Client) Detail(ctx context.Context, cluster, node string) (NodeDetail, error) {
	return get[NodeDetail](ctx, c, nodePath(cluster, node), nil)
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
func (c *Client) Collisions(ctx context.Context) ([]Collision, error) {
	return get[[]Collision](ctx, c, "/collisions", nil)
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
	return known.WithStale(pending.staleMembers()).WithOutlets(outlets).WithFallbacks(fallbacks), err
}

// Hold puts a node on hold. The daemon records who did it.
func (c *Client) Hold(ctx context.Context, cluster, node, reason string) (store.Hold, error) {
	return post[store.Hold](ctx, c, callTimeout, nodePath(cluster, node)+"/hold", holdRequest{Reason: reason})
}

// Release ends a hold.
func (c *Client) Release(ctx context.Context, cluster, node string) error {
	return c.do(ctx, nodePath(cluster, node)+"/release")
}

// Inventory returns which generation of the inventory is in use. It also asks an older daemon, so that a command that
// works alone still notices a stale clone.
func (c *Client) Inventory(ctx context.Context) (InventoryInfo, error) {
	return get[InventoryInfo](ctx, c.acceptingOlder(), "/inventory", nil)
}

// Login makes a link that signs one browser in to the dashboard, once. role is read or admin.
func (c *Client) Login(ctx context.Context, role string) (LoginLink, error) {
	return post[LoginLink](ctx, c, callTimeout, "/logins", loginRequest{Role: role})
}

// Reload tells the daemon to read its tokens, its certificates and its inventory again.
func (c *Client) Reload(ctx context.Context) error { return c.do(ctx, "/reload") }

// Upgrades returns the newest rolling upgrade of every cluster that had one.
func (c *Client) Upgrades(ctx context.Context) ([]UpgradeInfo, error) {
	return get[[]UpgradeInfo](ctx, c, "/upgrades", nil)
}

// PlanUpgrade returns what an upgrade would do.
func (c *Client) PlanUpgrade(ctx context.Context, r UpgradeRequest) (UpgradePlanAnswer, error) {
	return post[UpgradePlanAnswer](ctx, c, planTimeout, "/upgrades/plans", r)
}

// StartUpgrade begins the upgrade of a confirmed plan, which r.Digest names.
func (c *Client) StartUpgrade(ctx context.Context, r UpgradeRequest) (UpgradeInfo, error) {
	return post[UpgradeInfo](ctx, c, planTimeout, "/upgrades", r)
}

// StopUpgrade interrupts the upgrade of a cluster.
func (c *Client) StopUpgrade(ctx context.Context, cluster string) error {
	return c.do(ctx, "/upgrades/"+url.PathEscape(cluster)+"/stop")
}

// AbandonUpgrade gives up an unfinished upgrade.
func (c *Client) AbandonUpgrade(ctx context.Context, cluster string) (UpgradeInfo, error) {
	return post[UpgradeInfo](ctx, c, callTimeout, "/upgrades/"+url.PathEscape(cluster)+"/abandon", nil)
}

// AbandonKind calls Controller.AbandonKind.
func (c *Client) AbandonKind(ctx context.Context, cluster, kind string) (UpgradeInfo, error) {
	return post[UpgradeInfo](ctx, c, callTimeout, "/upgrades/"+url.PathEscape(cluster)+"/abandon?kind="+url.QueryEscape(kind), nil)
}

// PlanRemoval returns what the removal of a node would do.
func (c *Client) PlanRemoval(ctx context.Context, r RemovalRequest) (RemovalPlanAnswer, error) {
	return post[RemovalPlanAnswer](ctx, c, planTimeout, "/removals/plans", r)
}

// StartRemoval begins the removal of a node.
func (c *Client) StartRemoval(ctx context.Context, r RemovalRequest) (RemovalInfo, error) {
	return post[RemovalInfo](ctx, c, planTimeout, "/removals", r)
}

// Removals returns the newest removal of each cluster.
func (c *Client) Removals(ctx context.Context) ([]RemovalInfo, error) {
	return get[[]RemovalInfo](ctx, c, "/removals", nil)
}

// Alive asks /healthz whether the daemon works, or should be restarted.
func (c *Client) Alive(ctx context.Context) (Health, error) { return c.health(ctx, "/healthz") }

// Ready asks /readyz whether the daemon may begin runs.
func (c *Client) Ready(ctx context.Context) (Health, error) { return c.health(ctx, "/readyz") }

func (c *Client) health(ctx context.Context, path string) (h Health, err error) {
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
	response, err := c.acceptingOlder().send(ctx, http.MethodGet, Prefix+"/backup", nil, "")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if err := c.refusal(response); err != nil {
		return err
	}
	watch := newWatchdog(c.pace.silence, cancel)
	defer watch.stop()
	body := &watchedReader{r: response.Body, watchdog: watch}
	_, err = io.Copy(w, body)
	if body.err != nil {
		return watch.explain(c.unreachable(ctx, fmt.Errorf("the copy was truncated: %w", body.err)))
	}
	return err
}
