package web

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/provisioner/store"
)

func (s *Server) outlets(c *call) ([]store.Outlet, error) {
	keeper, able := s.control.(interface {
		Outlets(ctx context.Context) ([]store.Outlet, error)
	})
	if !able {
		return []store.Outlet{}, nil
	}
	return keeper.Outlets(c.Context())
}

// Outlets returns what is known about the outlets of power drivers. An older daemon knows none.
func (c *Client) Outlets(ctx context.Context) ([]store.Outlet, error) {
	outlets, err := get[[]store.Outlet](ctx, c, "/outlets", nil)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return outlets, err
}
