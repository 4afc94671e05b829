package cluster

import (
	"context"

	"github.com/talos-provision/provision/provisioner/job/live/clients"
	"github.com/talos-provision/provision/provisioner/safety/guard/vip"
)

func (u *Upgrade) moveVIP(ctx context.Context, admin vip.Node, host string) error {
	return vip.Move(ctx, admin, host, u.Config.CallTimeout, u.Config.Poll)
}

func (t talosNodes) HoldsVIP(ctx context.Context, host string) (bool, error) {
	vips, err := ask(ctx, t, host, clients.Talos.VIPs)
	return vip.Held(vips), err
}

func (t talosNodes) MoveVIP(ctx context.Context, host string) error {
	return t.call(host, func(admin clients.Talos) error { return t.u.moveVIP(ctx, admin, host) })
}
