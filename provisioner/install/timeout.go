package install

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/store"
)

// Each stage of a boot has the boot timeout for itself. The stages only go forward, so a machine in a
// boot loop gains no time. The start of a stage is stored, so a restart gains none either (I7).

const (
	// silenceInterval is how long a node may be silent before the run says so.
	silenceInterval = 3 * time.Minute
	// selfTestTimeouts is how many boot timeouts a stage may last while the BMC shows a self-test.
	selfTestTimeouts = 3
	// bootReadTimeout limits a question to the BMC during a boot, because the node is not probed meanwhile.
	bootReadTimeout = 30 * time.Second
)

// silence is what is known about the wait in one stage of a boot.
type silence struct {
	since    time.Time     // when the stage began
	timeout  time.Duration // a reload does not change it during the stage
	checked  time.Time
	selfTest time.Time // when the BMC last showed a self-test
	progress bmc.BootProgress
	told     string // the reason in the last event
}

// progressReader is a BMC that can tell how far its machine has booted.
type progressReader interface {
	BootProgress(ctx context.Context) (bmc.BootProgress, error)
}

var _ progressReader = (*bmc.Client)(nil)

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

// bootDeadline returns when the present stage times out.
func (n *node) bootDeadline() time.Time {
	s := n.silence
	return earliest(latest(s.since, s.selfTest).Add(s.timeout), s.since.Add(selfTestTimeouts*s.timeout))
}

// nextSilenceCheck returns when checkSilence is due. It forgets the silence of an earlier stage.
func (n *node) nextSilenceCheck() time.Time {
	r := n.snapshot()
	if since := latest(r.LastPowerOn, r.ToldToWipe, r.StageSince); !since.Equal(n.silence.since) {
		n.silence = silence{since: since, timeout: n.bootTimeout(), checked: since}
	}
	return earliest(n.silence.checked.Add(silenceInterval), n.bootDeadline())
}

// checkSilence says why a node seems to be stuck, and ends its attempt after the timeout.
func (n *node) checkSilence(ctx context.Context) (transition, error) {
	before := n.observed()
	n.silence.checked = time.Now()
	if stages[before.stage].rank == 0 {
		n.readProgress(ctx)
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
	if !time.Now().Before(n.bootDeadline()) {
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
	return n.silence.checked.Sub(n.silence.since).Round(time.Second)
}

// readProgress asks the BMC what the machine does. Without an answer, the timeout stays as it is.
func (n *node) readProgress(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bootReadTimeout)
	defer cancel()
	n.silence.progress = bmc.BootProgress{}
	err := n.readBMC(ctx, func(b BMC) (err error) {
		if reader, ok := b.(progressReader); ok {
			n.silence.progress, err = reader.BootProgress(ctx)
		}
		return err
	})
	if err != nil {
		n.c.opts.Log.Info("could not query the BMC for boot progress", "node", n.ID(), "error", err)
	}
	n.notePower(n.silence.progress.Power)
	if n.silence.progress.SelfTest() {
		n.silence.selfTest = time.Now()
	}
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
	f := failed(cause, "%s, in %d attempts of %s", reason, attempts, n.silence.timeout)
	f.Hint = n.bootHint(cause) + "; if the machine is just slow, raise its bootTimeout in the inventory"
	return transition{}, f
}
