package web

import (
	"context"

	"github.com/talos-provision/provision/provisioner/state/record"
)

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
