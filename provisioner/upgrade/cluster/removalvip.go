package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/internal/observation"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// A control plane resigns its VIP through its own member of etcd. Once that is removed, the address is dead until a
// lease of 60 seconds ends. So the holder resigns first.

const vipPause = "the Kubernetes API may be unreachable at the VIP for up to a minute"

// lookAtVIPs asks a member of etcd for its VIPs. The lease of a dead one has ended by itself.
func (r *Removal) lookAtVIPs(ctx context.Context, s *situation) {
	if s.alive() && s.Etcd.Member == observation.Yes {
		s.vips, s.vipErr = r.u.adminOf(r.node).VIPs(ctx, s.Host)
	}
}

// vipStep describes the step. It is planned for every candidate, because the VIP may move during the drain.
func (s situation) vipStep() string {
	if s.vipErr != nil {
		return fmt.Sprintf("restart its kubelet if it holds a VIP, which is unknown (%v): %s", s.vipErr, vipPause)
	}
	addresses := make([]string, 0, len(s.vips))
	for _, vip := range s.vips {
		addresses = append(addresses, vip.Address.String())
	}
	step := "move the VIP " + strings.Join(addresses, " and ") + " to another control plane by a restart of its kubelet"
	if !holds(s.vips) {
		step += ", if it holds it by then"
	}
	return step
}

func holds(vips []talos.VIP) bool {
	return slices.ContainsFunc(vips, func(v talos.VIP) bool { return v.Held })
}

// moveVIP only warns if the VIP stays, because a control plane with a broken kubelet must be removable too.
func (r *Removal) moveVIP(ctx context.Context, s situation) error {
	admin := r.u.adminOf(r.node)
	vips, err := admin.VIPs(ctx, s.Host)
	if err == nil && !holds(vips) {
		return nil
	}
	if err == nil {
		err = admin.ResignVIPs(ctx, s.Host)
	}
	if err == nil {
		err = r.await(ctx, r.u.Config.CallTimeout, func(ctx context.Context) (string, error) {
			if vips, err := admin.VIPs(ctx, s.Host); err != nil || holds(vips) {
				return "it still holds the VIP", err
			}
			return "", nil
		})
	}
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return r.tell(upgrade.Drained, fmt.Sprintf("cannot move the VIP (%v): %s", err, vipPause))
}
