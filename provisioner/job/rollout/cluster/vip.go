package cluster

import (
	"context"

	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// MoveVIP has a node hand its virtual IP to another, within the timeouts of this rollout.
func (u *Upgrade) MoveVIP(ctx context.Context, admin guard.VIPNode, host string) error {
	return guard.MoveVIP(ctx, admin, host, u.Config.CallTimeout, u.Config.Poll)
}

func (t talosNodes) HoldsVIP(ctx context.Context, host string) (bool, error) {
	vips, err := ask(ctx, t, host, live.Talos.VIPs)
	return guard.HoldsVIP(vips), err
}

func (t talosNodes) MoveVIP(ctx context.Context, host string) error {
	return t.call(host, func(admin live.Talos) error { return t.u.MoveVIP(ctx, admin, host) })
}
