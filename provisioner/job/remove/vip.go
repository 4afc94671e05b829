package remove

import (
	"context"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// lookAtVIPs asks a member of etcd for its VIPs. The lease of a dead one has ended by itself.
func (r *Removal) lookAtVIPs(ctx context.Context, s *situation) {
	if s.alive() && s.Etcd.Member == observation.Yes {
		s.vips, s.vipErr = r.live.Talos(r.node).VIPs(ctx, s.Host)
	}
}

// vipStep describes the step. It is planned for every candidate, because the VIP may move during the drain.
func (s situation) vipStep() string {
	if s.vipErr != nil {
		return fmt.Sprintf("restart its kubelet if it holds a VIP, which is unknown (%v): %s", s.vipErr, guard.VIPPause)
	}
	addresses := make([]string, 0, len(s.vips))
	for _, v := range s.vips {
		addresses = append(addresses, v.Address.String())
	}
	step := "move the VIP " + strings.Join(addresses, " and ") + " to another control plane by restarting its kubelet"
	if !guard.HoldsVIP(s.vips) {
		step += ", if it holds it by then"
	}
	return step
}

// moveVIP only warns if the VIP stays, because a control plane with a broken kubelet must be removable too.
func (r *Removal) moveVIP(ctx context.Context, s situation) error {
	err := r.u.MoveVIP(ctx, r.live.Talos(r.node), s.Host)
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return r.tell(fmt.Sprintf("cannot move the VIP (%v): %s", err, guard.VIPPause))
}
