package install

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file asks the BMC what a silent machine is doing.

// examineMachine leaves unknown what the BMC does not tell. It reads the log since a time.
func (bs *bmcSession) examineMachine(ctx context.Context, since time.Time, more ...bmcreport.Topic) bmcreport.Reading {
	n := bs.node

	if n.manual {
		return bmcreport.Reading{}
	}

	bs.close(ctx)

	q := bmcreport.AskWhyDown(since)
	q.Topics = append(q.Topics, more...)

	reading, err := n.env.bmcs().Examine(ctx, n.Node, q)
	if err != nil {
		n.env.opts.Log.Info("could not query the BMC for boot progress", "node", n.ID(), "error", err)
	}

	n.notePower(bmc.PowerState(reading.Power))

	return reading
}

// awaitUpdate starts the node's turn again when its firmware update has ended (I30). Other nodes may use its slot meanwhile.
func (tn *turns) awaitUpdate(ctx context.Context, running *power.UpdateError) (transition, error) {
	n := tn.node

	tn.bmc.close(ctx)
	tn.freeCycleSlot()

	limit := bmcreport.UpdateTimeouts * n.bootTimeout()
	if err := n.tell(fmt.Sprintf("waiting up to %s: %v", limit, running)); err != nil {
		return transition{}, err
	}

	if err := n.env.bmcs().AwaitUpdate(ctx, n.Node, running, n.bootTimeout()); err != nil {
		return transition{}, explainUpdate(n, err)
	}

	return transition{State: lifecycle.Pending, Message: "its firmware update has ended"}, awaitOwnBoot(ctx, n)
}

// awaitOwnBoot gives a machine that was silent when its wipe was ordered the time to boot its installation. The update may have
// been all that kept it down, and then the preflight holds it (I15).
func awaitOwnBoot(ctx context.Context, n *node) error {
	wasSilent := n.reinstall && !n.begun && !n.foundEmpty && n.snapshot().FormerSystem == ""
	if !wasSilent || n.host() == "" {
		return nil
	}

	if err := n.tell(fmt.Sprintf("its firmware update has ended; it has %s to boot its installation before it is wiped", n.bootTimeout())); err != nil {
		return err
	}

	for deadline := time.Now().Add(n.bootTimeout()); time.Now().Before(deadline); {
		if n.env.opts.Prober.Probe(ctx, n.host()).State != talos.Unreachable {
			return nil
		}
		if err := clock.Sleep(ctx, n.env.opts.PollInterval); err != nil {
			return err
		}
	}

	return nil
}

// explainUpdate returns any other error as it is.
func explainUpdate(n *node, err error) error {
	if _, isUpdate := errors.AsType[*power.UpdateError](err); !isUpdate {
		return err
	}

	cut := advice.PowerOff.Of(n.Cluster, n.Name).Inline()
	hint := "retry when the update has ended; if it is stuck, first delete its task in the BMC's web UI, or confirm " + cut + " at a terminal"

	return &Failure{Cause: api.CausePower, Err: err, Hint: hint}
}

// isPlainPOST reports whether nothing but a slow self-test is known.
func isPlainPOST(r bmcreport.Reading) bool {
	return r.Stage == bmcreport.InPOST && r.Update == "" && !r.HasCritical()
}

// adviseOnFirmware is for a machine whose firmware has not got to its boot order.
func adviseOnFirmware(n *node, r bmcreport.Reading) string {
	console := advice.Console.Of(n.Cluster, n.Name).Inline()

	switch {
	case r.Update != "":
		return "leave its power on until the update has ended; to see its screen, run " + console
	case r.HasCritical():
		return "repair what its BMC reports; to see its screen, run " + console
	}

	return "see what its firmware waits for with " + console
}

// appendClause continues a text with what may be "".
func appendClause(text, clause string) string {
	if clause == "" {
		return text
	}

	return text + "; " + clause
}
