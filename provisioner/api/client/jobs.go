package client

import (
	"context"
	"net/url"

	"github.com/talos-provision/provision/provisioner/api"
)

// Jobs calls api.Controller.Jobs.
func (c *Client) Jobs(ctx context.Context, cluster string) ([]api.Job, error) {
	return get[[]api.Job](ctx, c, "/jobs", ofCluster(cluster))
}

// StopJob calls api.Controller.StopJob.
func (c *Client) StopJob(ctx context.Context, id string) error {
	return c.do(ctx, "/jobs/"+url.PathEscape(id)+"/stop")
}

// PlanResume calls api.Controller.PlanResume.
func (c *Client) PlanResume(ctx context.Context, cluster string) (api.Resumption, error) {
	return get[api.Resumption](ctx, c, "/clusters/"+url.PathEscape(cluster)+"/resumption", nil)
}

// CleanUp calls api.Controller.CleanUp.
func (c *Client) CleanUp(ctx context.Context, cluster string) (api.Cleanup, error) {
	return post[api.Cleanup](ctx, c, planTimeout, "/clusters/"+url.PathEscape(cluster)+"/cleanup", nil)
}

// AbandonJob gives up an open job that is not running. It touches no machine.
func (c *Client) AbandonJob(ctx context.Context, cluster, id string) (api.AbandonedJob, error) {
	return post[api.AbandonedJob](ctx, c, planTimeout, "/clusters/"+url.PathEscape(cluster)+"/abandon", api.AbandonRequest{Job: id})
}

// PlanWipe calls api.Controller.PlanWipe.
func (c *Client) PlanWipe(ctx context.Context, r api.WipeRequest) (api.WipePlan, error) {
	return post[api.WipePlan](ctx, c, planTimeout, "/wipes/plans", r)
}

// StartWipe calls api.Controller.StartWipe.
func (c *Client) StartWipe(ctx context.Context, r api.WipeRequest) (api.WipeInfo, error) {
	return post[api.WipeInfo](ctx, c, planTimeout, "/wipes", r)
}

// Wipes calls api.Controller.Wipes.
func (c *Client) Wipes(ctx context.Context) ([]api.WipeInfo, error) {
	return get[[]api.WipeInfo](ctx, c, "/wipes", nil)
}

// WaitWipe waits for the end of a wipe. A daemon that was restarted does not continue it.
func (c *Client) WaitWipe(ctx context.Context, id string) (api.WipeInfo, error) {
	return waitListed(ctx, c, c.Wipes, func(w api.WipeInfo) (bool, bool) { return w.ID == id, !w.Active }, errRestarted("wipe", id))
}
