package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
)

const (
	// fetchTimeout outlasts one reading of a source.
	fetchTimeout = source.DefaultTimeout + 30*time.Second
	// refetchTimeout keeps a remote that is known to be down from delaying every command.
	refetchTimeout = 10 * time.Second
	fetchPoll      = 50 * time.Millisecond
)

// FetchInventory reads the inventory now, and describes the one in use afterwards. Unlike Reload, it makes no work due by itself.
func (d *Daemon) FetchInventory(ctx context.Context) (api.InventoryInfo, error) {
	if err := d.inventory.fetch(ctx); err != nil {
		return api.InventoryInfo{}, err
	}
	info, err := d.Inventory(ctx)
	if d.opts.Contact != nil {
		info.DaemonEntry = controllers.NewDaemon(d.opts.Site, d.opts.Contact()).Line()
	}
	return info, err
}

// fetch returns when the source has seen everything that was pushed before the call, or is unreachable (I26).
func (inv *inventorySync) fetch(ctx context.Context) error {
	src := inv.currentSource()
	if src == nil {
		return nil
	}
	began := time.Now()
	src.Reload()
	for {
		status := src.Status()
		isDown := status.Refusal != nil && status.Refusal.Reason == source.Unreachable
		switch waited := time.Since(began); {
		case !status.Looking, isDown && waited > refetchTimeout:
			return nil
		case waited > fetchTimeout:
			return api.Unavailable(errors.New("the daemon is still reading "+src.Name()), "its log shows what it is waiting for")
		}
		if err := clock.Sleep(ctx, fetchPoll); err != nil {
			return err
		}
	}
}
