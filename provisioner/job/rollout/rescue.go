package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// rescue looks at the BMC of a node that did not come back. If allowed, it power cycles the machine once. That helps if
// the firmware hangs after a reboot (siderolabs/talos#14146, siderolabs/talos#8751).
func (n *node) rescue(ctx context.Context, seen talos.Running) (transition, error) {
	if n.r.o.BMC == nil {
		return transition{}, n.failAsGone(false, fmt.Errorf("it did not come back, and it has no BMC: %w", seen.Err))
	}

	power, err := n.r.o.BMC.PowerState(ctx, n.record.Node)
	if err != nil {
		return transition{}, n.failAsGone(false, fmt.Errorf("it did not come back, and its power state is unknown: %w", err))
	}

	reading := n.examineMachine(ctx)
	text := "it did not come back"

	switch {
	case reading.Update != "":
		text += ", and is not power cycled"
	case n.record.Rescued:
		text += ", even after a power cycle"
	case n.r.o.BMCRescue:
		err := n.mayPowerCycle(ctx)
		if err == nil {
			return orderPowerCycle(addEvidence(text+"; its power is "+power, reading)), nil
		}

		return transition{}, n.failAsGone(true, fmt.Errorf("%s: %w", addEvidence(text+", and is not power cycled; its power is "+power, reading), err))
	}

	return transition{}, n.explainLoss(text, power, reading, seen)
}

// explainLoss leaves out the error of the connection, and the advice about Talos, if the BMC knows better.
func (n *node) explainLoss(text, power string, reading bmcreport.Reading, seen talos.Running) error {
	switch {
	case reading.IsBeforeBoot():
	case power == "Off":
		text += ", because it is powered off"
	default:
		return n.failAsGone(true, fmt.Errorf("%s: %w", addEvidence(text+"; its power is "+power, reading), seen.Err))
	}

	return &failure{verdict: VerdictGone, err: errors.New(addEvidence(text, reading)), hint: advice.Text(advice.AskDiagnosis(n.r.o.Cluster))}
}

func (n *node) failAsGone(hasBMC bool, err error) error {
	canNetBoot := hasBMC && n.r.o.BMC.CanBootOver(n.record.Node)

	return &failure{verdict: VerdictGone, err: err, hint: n.record.adviseOnLoss(hasBMC, canNetBoot)}
}

func addEvidence(text string, reading bmcreport.Reading) string {
	return strings.TrimSuffix(text+"; "+reading.Describe(), "; ")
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
	return transition{State: lifecycle.Rebooting, Step: stepPowerCycling, Message: reason + ": power cycling it", Change: func(r *Record) { r.Rescued = true }}
}

// powerCycle does nothing in a resumed process, because the earlier process may have power cycled the machine already.
func (n *node) powerCycle(ctx context.Context) error {
	if n.resumed {
		return nil
	}
	if err := n.r.o.BMC.PowerCycle(ctx, n.record.Node); err != nil {
		return Failure(VerdictGone, "it did not come back, and could not be power cycled: %w", err)
	}
	return nil
}
