package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/internal/cluster/verdict"
	"github.com/talos-provision/provision/internal/safety/approval"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/provisioner/talos"
)

// rescue looks at the BMC of a node that did not come back. If allowed, it power cycles the machine once. That helps if
// the firmware hangs after a reboot (siderolabs/talos#14146, siderolabs/talos#8751).
func (n *node) rescue(ctx context.Context, seen talos.Running) (transition, error) {
	gone := func(hasBMC bool, format string, args ...any) (transition, error) {
		return transition{}, &failure{verdict: VerdictGone, err: fmt.Errorf(format, args...), hint: n.record.adviseOnLoss(hasBMC)}
	}
	if n.r.o.BMC == nil {
		return gone(false, "it did not come back, and it has no BMC: %w", seen.Err)
	}
	power, err := n.r.o.BMC.PowerState(ctx, n.record.Node)
	switch {
	case err != nil:
		return gone(false, "it did not come back, and its power state is unknown: %w", err)
	case n.record.Rescued:
		return gone(true, "it did not come back, even after a power cycle; its power is %s: %w", power, seen.Err)
	case !n.r.o.BMCRescue && power == "Off": // the error of the connection would only guess
		return transition{}, &failure{
			verdict: VerdictGone, err: errors.New("it did not come back, because it is powered off"), hint: advice.Text(advice.AskDiagnosis(n.r.o.Cluster)),
		}
	case !n.r.o.BMCRescue:
		return gone(true, "it did not come back; its power is %s: %w", power, seen.Err)
	}
	if err := n.mayPowerCycle(ctx); err != nil {
		return gone(true, "it did not come back, and is not power cycled; its power is %s: %w", power, err)
	}
	return orderPowerCycle("it did not come back; its power is " + power), nil
}

// rescueShutdown is rescue for a node that hangs on its way down, while its Talos API still answers.
func (n *node) rescueShutdown(ctx context.Context, seen talos.Running) (transition, error) {
	hangs := fmt.Errorf("%s; %s", describe(n.record, VerdictNeverRebooted, seen), verdict.DescribeStage(seen))
	if !n.r.o.BMCRescue || n.r.o.BMC == nil || n.record.Rescued {
		return transition{}, &failure{verdict: VerdictNeverRebooted, err: hangs}
	}
	if err := n.readyToGoDown(ctx); err != nil { // its etcd may still vote
		return transition{}, err
	}
	if err := n.mayPowerCycle(ctx); err != nil {
		return transition{}, Failure(VerdictNeverRebooted, "%w; it is not power cycled: %w", hangs, err)
	}
	return orderPowerCycle("its shutdown hangs"), nil
}

// mayPowerCycle asks for holds again, because the holder may have switched the machine off.
func (n *node) mayPowerCycle(ctx context.Context) error {
	return cmp.Or(n.r.requireNotHeld(ctx, n.record.Node), n.mayFinish(nil, approval.BMCRescue))
}

func orderPowerCycle(reason string) transition {
	return transition{State: Rebooting, Step: stepPowerCycling, Message: reason + ": power cycling it", Change: func(r *Record) { r.Rescued = true }}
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
