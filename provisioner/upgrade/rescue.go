package upgrade

import (
	"cmp"
	"context"

	"github.com/talos-provision/provision/internal/safety/approval"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/provisioner/talos"
)

// rescue looks at the BMC of a node that did not come back. If allowed, it power cycles the machine once. That helps if
// the firmware hangs after a reboot (siderolabs/talos#14146, siderolabs/talos#8751).
func (n *node) rescue(ctx context.Context, seen talos.Running) (transition, error) {
	if n.r.o.BMC == nil {
		return transition{}, Failure(VerdictGone, "it did not come back, and it has no BMC: %w", seen.Err)
	}
	power, err := n.r.o.BMC.PowerState(ctx, n.record.Node)
	switch {
	case err != nil:
		return transition{}, Failure(VerdictGone, "it did not come back, and its BMC does not respond: %w", err)
	case n.record.Rescued:
		return transition{}, Failure(VerdictGone, "it did not come back, even after a power cycle; its power is %s: %w", power, seen.Err)
	case !n.r.o.BMCRescue && power == "Off": // the error of the connection would only guess
		return transition{}, Failure(VerdictGone, "it did not come back, because it is powered off: run `%s`",
			advice.PowerOn.Of(n.r.o.Cluster, n.record.Node).String())
	case !n.r.o.BMCRescue:
		return transition{}, Failure(VerdictGone, "it did not come back; its power is %s: %w", power, seen.Err)
	}
	if err := cmp.Or(n.r.requireNotHeld(ctx, n.record.Node), n.mayFinish(nil, approval.BMCRescue)); err != nil { // the holder may have switched the machine off
		return transition{}, Failure(VerdictGone, "it did not come back, and is not power cycled; its power is %s: %w", power, err)
	}
	return transition{
		State: Rebooting, Step: stepPowerCycling, Message: "it did not come back; its power is " + power + ": power cycling it",
		Change: func(r *Record) { r.Rescued = true },
	}, nil
}

// powerCycle does nothing in a resumed process, because the earlier process may have power cycled the machine already.
func (n *node) powerCycle(ctx context.Context) error {
	if n.resumed {
		return nil
	}
	if err := n.r.o.BMC.PowerCycle(ctx, n.record.Node); err != nil {
		return Failure(VerdictGone, "it did not come back, and its BMC failed to power cycle it: %w", err)
	}
	return nil
}
