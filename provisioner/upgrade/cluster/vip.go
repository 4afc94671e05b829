package cluster

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/internal/clients"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade/components"
)

func holds(vips []talos.VIP) bool {
	return slices.ContainsFunc(vips, func(v talos.VIP) bool { return v.Held })
}

// moveVIP makes a node resign the VIPs that it holds, and waits until it has dropped them.
func (u *Upgrade) moveVIP(ctx context.Context, admin clients.Talos, host string) error {
	vips, err := admin.VIPs(ctx, host)
	if err != nil || !holds(vips) {
		return err
	}
	if err := admin.ResignVIPs(ctx, host); err != nil {
		return err
	}
	return u.await(ctx, u.Config.CallTimeout, func(ctx context.Context) (string, error) {
		if vips, err := admin.VIPs(ctx, host); err != nil || holds(vips) {
			return "it still holds the VIP", err
		}
		return "", nil
	})
}

var _ components.VIPMover = talosNodes{}

func (t talosNodes) HoldsVIP(ctx context.Context, host string) (bool, error) {
	vips, err := ask(ctx, t, host, clients.Talos.VIPs)
	return holds(vips), err
}

func (t talosNodes) MoveVIP(ctx context.Context, host string) error {
	admin, err := t.admin(host)
	if err != nil {
		return err
	}
	return t.u.moveVIP(ctx, admin, host)
}
