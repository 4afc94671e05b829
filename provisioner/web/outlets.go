package web

import (
	"context"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// Outlets returns what is known about the outlets of power drivers.
func (c *Client) Outlets(ctx context.Context) ([]store.Outlet, error) {
	return get[[]store.Outlet](ctx, c, "/outlets", nil)
}
