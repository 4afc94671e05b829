package web

import (
	"context"
	"errors"
)

// FetchInventory has the daemon read its inventory, and returns the one in use afterwards. An older daemon, and one that
// gives the caller only read access, report the inventory that they have.
func (c *Client) FetchInventory(ctx context.Context) (InventoryInfo, error) {
	info, err := post[InventoryInfo](ctx, c, planTimeout, "/inventory/fetch", nil)
	if errors.Is(err, ErrNotFound) || errors.Is(err, ErrForbidden) {
		return c.Inventory(ctx)
	}
	return info, err
}
