package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/pending"
)

// ClusterHealths calls api.Controller.ClusterHealths.
func (c *Client) ClusterHealths(ctx context.Context, cluster string) ([]api.ClusterHealth, error) {
	return get[[]api.ClusterHealth](ctx, c, "/cluster-health", ofCluster(cluster))
}

// PlanCommit asks the daemon what the head of a branch of its remote would change in a cluster.
func (c *Client) PlanCommit(ctx context.Context, cluster, commit string) (plan api.CommitPlan, err error) {
	path := api.Prefix + "/clusters/" + url.PathEscape(cluster) + "/commit-plan?commit=" + url.QueryEscape(commit)
	err = c.ask(ctx, planTimeout, http.MethodGet, path, nil, &plan)
	return plan, err
}

// Compare calls api.Controller.Compare.
func (c *Client) Compare(ctx context.Context, cluster string, selection api.NodeSelection) (api.Comparison, error) {
	query := url.Values{"nodes": {selection.Nodes}, "selector": {selection.Selector}, "exclude": {selection.Exclude}}

	return post[api.Comparison](ctx, c, planTimeout, "/comparisons/"+url.PathEscape(cluster)+"?"+query.Encode(), nil)
}

// Comparisons returns the daemon's last comparison of each cluster.
func (c *Client) Comparisons(ctx context.Context) ([]api.Comparison, error) {
	return get[[]api.Comparison](ctx, c, "/comparisons", nil)
}

// PendingKeys calls api.Controller.PendingKeys.
func (c *Client) PendingKeys(ctx context.Context) (pending.Book, error) {
	return get[pending.Book](ctx, c, "/pending-keys", nil)
}

// Conditions calls api.Controller.Conditions.
func (c *Client) Conditions(ctx context.Context, cluster string) ([]api.Condition, error) {
	return get[[]api.Condition](ctx, c, "/conditions", ofCluster(cluster))
}

// Diagnose returns the condition of a cluster after a new probe of its nodes.
func (c *Client) Diagnose(ctx context.Context, cluster string) (api.Condition, error) {
	return post[api.Condition](ctx, c, planTimeout, "/diagnoses/"+url.PathEscape(cluster), nil)
}

// Suspensions calls api.Controller.Suspensions.
func (c *Client) Suspensions(ctx context.Context) ([]api.Suspension, error) {
	return get[[]api.Suspension](ctx, c, "/suspensions", nil)
}

// Suspend calls api.Controller.Suspend.
func (c *Client) Suspend(ctx context.Context, cluster, reason string) (api.Suspension, error) {
	return post[api.Suspension](ctx, c, callTimeout, "/clusters/"+url.PathEscape(cluster)+"/suspend", api.SuspendRequest{Reason: reason})
}

// Resume calls api.Controller.Resume.
func (c *Client) Resume(ctx context.Context, cluster string) ([]api.Suspension, error) {
	return post[[]api.Suspension](ctx, c, callTimeout, "/clusters/"+url.PathEscape(cluster)+"/resume", nil)
}
