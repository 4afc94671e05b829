package web

import (
	"context"
	"net/url"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// Job is an installation, a rollout, a removal or a restore.
type Job struct {
	store.Past
	// Active means that this daemon works on it, and can stop it.
	Active bool `json:"active"`
}

// Jobs calls Controller.Jobs.
func (c *Client) Jobs(ctx context.Context, cluster string) ([]Job, error) {
	return get[[]Job](ctx, c, "/jobs", ofCluster(cluster))
}

// StopJob calls Controller.StopJob.
func (c *Client) StopJob(ctx context.Context, id string) error {
	return c.do(ctx, "/jobs/"+url.PathEscape(id)+"/stop")
}

func (s *Server) stopJob(c *call) error {
	return s.control.StopJob(c.Context(), c.PathValue("id"))
}
