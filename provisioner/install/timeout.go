package install

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/safety/bmcreport"
	"github.com/talos-provision/provision/provisioner/store"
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
	return n.c.budgets().BootTimeout
}

// nextSilenceCheck returns when checkSilence is due. It forgets the silence of an earlier stage.
func (n *node) nextSilenceCheck() time.Time {
	r := n.snapshot()
	if since := latest(r.LastPowerOn, r.ToldToWipe, r.StageSince); !since.Equal(n.silence.Began) {
		n.silence = silence{Wait: bmcreport.Wait{Began: since, Timeout: n.bootTimeout()}, checked: since}
	}
	return earliest(n.silence.checked.Add(silenceInterval), n.silence.Deadline())
}

// checkSilence says why a node seems to be stuck, and ends its attempt after the timeout.
func (n *node) checkSilence(ctx context.Context) (transition, error) {
	before := n.observed()
	n.silence.checked = time.Now()
	if stages[before.stage].rank == 0 {
		n.silence.reading = examineMachine(ctx, n, n.silence.Began)
		n.silence.Note(n.silence.reading)
	}
	// The node is asked once more. It may have come up while no controller was there (I8).
	if next, err := n.probe(ctx); err != nil || next.State != "" {
		return next, err
	}
	if err := ctx.Err(); err != nil || n.observed().wipe != before.wipe {
		return transition{}, err
	}
	if next := n.followBoot(); next.State != "" {
		return next, nil
	}
	if n.silence.IsOver() {
		return n.bootFailed()
	}
	cause, reason := n.stuck()
	if downloads := time.Since(before.told.at) < silenceInterval/2; downloads || reason == n.silence.told {
		return transition{}, nil
	}
	n.silence.told = reason
	return transition{}, n.tell(fmt.Sprintf("after %s, %s; %s", n.silentFor(), reason, n.bootHint(cause)))
}

func (n *node) silentFor() time.Duration {
	return n.silence.checked.Sub(n.silence.Began).Round(time.Second)
}

// bootFailed decides what happens after the boot timeout. The node gets another attempt if its
// budget allows it (I7). Otherwise it fails with the last thing that was seen.
func (n *node) bootFailed() (transition, error) {
	if n.observed().handedOut {
		return n.mayHaveFetched(), nil
	}
	cause, reason := n.stuck()
	attempts, budget := n.snapshot().Attempts, n.c.budgets().Attempts
	if attempts < budget && !n.mayRunUnseen() {
		return transition{State: Pending, Message: fmt.Sprintf("attempt %d of %d: %s; retrying", attempts, budget, reason)}, nil
	}
	if !n.snapshot().ToldToWipe.IsZero() {
		reason = "it was told to wipe its disk, and nothing was installed on it since; " + reason
	}
	f := failed(cause, "%s, in %d attempts of %s", reason, attempts, n.silence.Timeout)
	f.Hint = n.bootHint(cause) + "; if the machine is just slow, raise its bootTimeout in the inventory"
	f.inFirmware = n.silence.reading.IsBeforeBoot()
	return transition{}, f
}
