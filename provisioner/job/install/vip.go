package install

import (
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// vipTimeout limits the wait for a handover, which takes about a second.
const vipTimeout = 15 * time.Second

// vipWarnings says what a reinstallation does to the VIP. Every candidate gets one, because the VIP may move to it.
func (pl *planner) vipWarnings(ctx context.Context, m *observation.Machine, leavesEtcd bool) []string {
	if m.System != observation.Configured || m.Role != observation.ControlPlane {
		return nil
	}
	switch vips, err := pl.env.adminOf(m.Node).VIPs(ctx, m.Host); {
	case err != nil:
		return []string{fmt.Sprintf("it is unknown whether it holds a VIP (%v): %s", err, guard.VIPPause)}
	case len(vips) == 0:
		return nil
	case leavesEtcd:
		return []string{"if it holds the VIP, a restart of its kubelet first moves the VIP to another control plane"}
	}
	return []string{"if it holds the VIP, " + guard.VIPPause}
}

// handOverVIP only warns if the VIP stays, because a control plane with a broken kubelet must be reinstallable too.
func (pc *powerCycle) handOverVIP(ctx context.Context) error {
	n := pc.node

	m := pc.permits.permit.Machine()
	if m.System != observation.Configured || m.Etcd.Member != observation.Yes {
		return nil
	}
	if vips, err := n.admin.VIPs(ctx, m.Host); err == nil && !guard.HoldsVIP(vips) {
		return nil
	}
	if err := guard.MoveVIP(ctx, n.admin, m.Host, vipTimeout, n.env.opts.PollInterval); err != nil {
		if err := n.tell(fmt.Sprintf("cannot move the VIP (%v): %s", err, guard.VIPPause)); err != nil {
			return err
		}
	}
	return pc.permits.permitCycle(ctx) // etcd may have lost a member during the wait (I13, I15)
}
