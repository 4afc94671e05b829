package web

import (
	"context"
	"net/url"
)

// Resumption is what `provision resume` does besides lifting the suspensions of a cluster.
type Resumption struct {
	// Rollout continues the one that has stopped or failed. It is nil if there is none, or if the daemon continues it by itself.
	Rollout *UpgradeRequest `json:"rollout,omitempty"`
	// Continues means that the daemon continues an unfinished rollout by itself.
	Continues bool `json:"continues,omitempty"`
	// Install is the request of the installation that was stopped, or nil.
	Install *RunRequest `json:"install,omitempty"`
	// Removal and Wipe are the request of the newest job if it is unfinished and of that kind, or nil.
	Removal *RemovalRequest `json:"removal,omitempty"`
	Wipe    *WipeRequest    `json:"wipe,omitempty"`
	// Withdrawn means that the inventory no longer asks for that rollout, so that a cleanup ends it.
	Withdrawn bool `json:"withdrawn,omitempty"`
}

// Cleanup is the result of cleaning up after the jobs of a cluster.
type Cleanup struct {
	// Ended is the title of the withdrawn rollout that it has ended.
	Ended      string   `json:"ended,omitempty"`
	Uncordoned []string `json:"uncordoned,omitempty"`
	// Cordoned says why other nodes stay cordoned.
	Cordoned []Obstacle `json:"cordoned,omitempty"`
}

// Resumer is a Controller or a client that knows how the stopped work of a cluster goes on.
type Resumer interface {
	// PlanResume contacts no machine, and changes nothing.
	PlanResume(ctx context.Context, cluster string) (Resumption, error)
	// CleanUp ends a withdrawn rollout, and uncordons the healthy nodes that provision has cordoned.
	CleanUp(ctx context.Context, cluster string) (Cleanup, error)
}

// PlanResume implements Resumer.
func (c *Client) PlanResume(ctx context.Context, cluster string) (Resumption, error) {
	return get[Resumption](ctx, c, "/clusters/"+url.PathEscape(cluster)+"/resumption", nil)
}

// CleanUp implements Resumer.
func (c *Client) CleanUp(ctx context.Context, cluster string) (Cleanup, error) {
	return post[Cleanup](ctx, c, planTimeout, "/clusters/"+url.PathEscape(cluster)+"/cleanup", nil)
}
