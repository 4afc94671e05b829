package web

import (
	"context"
	"errors"
)

// FetchInventory has the daemon read its inventory, and returns the one in use afterwards. A caller with only read
// access gets the inventory that the daemon has.
func (c *Client) FetchInventory(ctx context.Context) (InventoryInfo, error) {
	info, err := post[InventoryInfo](ctx, c, planTimeout, "/inventory/fetch", nil)
	if errors.Is(err, ErrForbidden) {
		return c.Inventory(ctx)
	}
	return info, err
}
