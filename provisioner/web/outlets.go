package web

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/provisioner/store"
)

// Outlets returns what is known about the outlets of power drivers. An older daemon knows none.
func (c *Client) Outlets(ctx context.Context) ([]store.Outlet, error) {
	outlets, err := get[[]store.Outlet](ctx, c, "/outlets", nil)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return outlets, err
}
