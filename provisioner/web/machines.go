package web

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
)

// readMachines rebuilds them from the node records of an older daemon, which lack the machines that it has not installed.
func (c *Client) readMachines(ctx context.Context, holds []store.Hold) (*machines.Known, error) {
	all, err := get[[]store.Machine](ctx, c, "/machines", nil)
	if !errors.Is(err, ErrNotFound) {
		return machines.New(all, holds), err
	}
	records, err := c.Nodes(ctx, "")
	return machines.Told(records, holds), err
}

// readFallbacks returns those of each cluster's newest rollout. An older daemon has none.
func (c *Client) readFallbacks(ctx context.Context) (fallbacks []record.Fallback, err error) {
	rollouts, err := c.Upgrades(ctx)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	for _, u := range rollouts {
		for _, n := range u.Nodes {
			if n.Fallback != "" {
				fallbacks = append(fallbacks, record.Fallback{Cluster: u.Cluster, Node: n.Node, Since: n.Since, Version: n.Fallback})
			}
		}
	}
	return fallbacks, err
}
