package install

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Each stage of a boot has the boot timeout for itself. The stages only go forward, so a machine in a
// boot loop gains no time. The start of a stage is stored, so a restart gains none either (I7).

const (
	// silenceInterval is how long a node may be silent before the run says so.
	silenceInterval = 3 * time.Minute
	// bootReadTimeout limits a question to the BMC during a boot, because the node is not probed meanwhile.
	bootReadTimeout = 30 * time.Second
)

// silence is what is known about the wait in one stage of a boot.
type silence struct {
	// A reload does not change its timeout during the stage.
	bmcreport.Wait

	checked time.Time
	reading bmcreport.Reading
	told    string // the reason in the last event
}

// beginStage starts the boot timeout again.
func beginStage(r *store.Node) { r.StageSince = time.Now() }

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

// bootTimeout returns the node's own limit, which the inventory has checked, or that of all nodes.
func (n *node) bootTimeout() time.Duration {
	if own, err := time.ParseDuration(n.BootTimeout); err == nil {
		return own
	}
	return n.env.budgets().BootTimeout
}

// nextSilenceCheck returns when checkSilence is due. It forgets the silence of an earlier stage.
func (nb *networkBoot) nextSilenceCheck() time.Time {
	r := nb.node.snapshot()
	if since := latest(r.LastPowerOn, r.ToldToWipe, r.StageSince); !since.Equal(nb.silence.Began) {
		nb.silence = silence{Wait: bmcreport.Wait{Began: since, Timeout: nb.node.bootTimeout()}, checked: since}
	}
	return earliest(nb.silence.checked.Add(silenceInterval), nb.silence.Deadline())
}

// checkSilence says why a node seems to be stuck, and ends its attempt after the timeout.
func (nb *networkBoot) checkSilence(ctx context.Context) (transition, error) {
	n := nb.node

	before := n.trace.observed()
	nb.silence.checked = time.Now()
	if stages[before.stage].rank == 0 {
		nb.silence.reading = nb.bmc.examineMachine(ctx, nb.silence.Began)
		nb.silence.Note(nb.silence.reading)
	}
	// The node is asked once more. It may have come up while no controller was there (I8).
	if next, err := nb.probe(ctx); err != nil || next.State != "" {
		return next, err
	}
	if err := ctx.Err(); err != nil || n.trace.observed().wipe != before.wipe {
		return transition{}, err
	}
	if next := nb.followBoot(); next.State != "" {
		return next, nil
	}
	if nb.silence.IsOver() {
		return nb.bootFailed()
	}
	cause, reason := nb.stuck()
	if downloads := time.Since(before.told.at) < silenceInterval/2; downloads || reason == nb.silence.told {
		return transition{}, nil
	}
	nb.silence.told = reason
	return transition{}, n.tell(fmt.Sprintf("after %s, %s; %s", nb.silentFor(), reason, nb.bootHint(cause)))
}

func (nb *networkBoot) silentFor() time.Duration {
	return nb.silence.checked.Sub(nb.silence.Began).Round(time.Second)
}

// bootFailed decides what happens after the boot timeout. The node gets another attempt if its
// budget allows it (I7). Otherwise it fails with the last thing that was seen.
func (nb *networkBoot) bootFailed() (transition, error) {
	n := nb.node

	if n.trace.observed().handedOut {
		return nb.mayHaveFetched(), nil
	}
	_, reason := nb.stuck()
	if next := nb.leaveAtTimeout(reason); next.State != "" {
		return next, nil
	}
	if n.mayRetry() {
		attempts, budget := n.snapshot().Attempts, n.env.budgets().Attempts
		return transition{State: lifecycle.Pending, Message: fmt.Sprintf("attempt %d of %d: %s; retrying", attempts, budget, reason)}, nil
	}
	return transition{}, nb.explainTimeout("")
}

// explainTimeout returns the failure of a node that has no attempt left. more continues its reason.
func (nb *networkBoot) explainTimeout(more string) *Failure {
	n := nb.node

	cause, reason := nb.stuck()
	if !n.snapshot().ToldToWipe.IsZero() {
		reason = "it was told to wipe its disk, and nothing was installed on it since; " + reason
	}
	f := failed(cause, "%s, in %d attempts of %s%s", reason, n.snapshot().Attempts, n.bootTimeout(), more)
	f.Hint = nb.bootHint(cause) + "; if the machine is just slow, raise its bootTimeout in the inventory"
	f.inFirmware = nb.silence.reading.IsBeforeBoot()
	return f
}
