package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// readyToGoDown waits until etcd can lose this node, and moves the leadership to another member. It must be called right
// before each order that takes the node down, because the drain before may have taken long.
func (n *node) readyToGoDown(ctx context.Context) error {
	if n.record.Role != ControlPlane {
		return nil
	}
	deadline := time.Now().Add(n.r.o.Timeouts.Gate)
	for told := false; ; told = true {
		etcd, found, err := n.surveyEtcdNow(ctx)
		if err == nil && len(found) > 0 {
			err = fmt.Errorf("%s %s", found[0].Node, found[0].Text)
		}
		switch own := etcd.Status[n.record.Node]; {
		case err != nil:
		case etcd.Leader() == "" && !n.record.Repair:
			err = errors.New("no control plane is the leader of etcd")
		case own.Err != nil || own.Leader != own.MemberID || n.r.controlPlanes() == 1:
			return nil //nolint:nilerr // only a repair gets here with a member that is down, and that leads nobody
		default:
			err = n.forfeit(ctx)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Now().After(deadline) {
			return Failure(VerdictUnfit, "etcd cannot lose this node now: %w", err)
		}
		if !told {
			if err := n.r.announce(ctx, []Record{n.record}, "waiting for etcd: "+err.Error()+until(deadline)); err != nil {
				return err
			}
		}
		if err := clock.Sleep(ctx, n.r.o.Timeouts.Poll); err != nil {
			return err
		}
	}
}

// forfeit asks the node to give up the leadership of etcd. It always returns an error, so that readyToGoDown looks
// again whether another member is the leader.
func (n *node) forfeit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	if err := n.r.o.Talos.ForfeitLeadership(ctx, n.record.Host); err != nil {
		return fmt.Errorf("move the etcd leadership away from %s: %w", n.record.Node, err)
	}
	return errors.New("its etcd member is still the leader")
}

// orderReboot prepares the reboot of a node whose new boot assets are written.
func orderReboot(ctx context.Context, n *node) (transition, error) {
	if seen := n.r.inspect(ctx, n.record.Host); booted(n.record, seen) {
		// The power may have failed, or somebody else rebooted it. What it runs now decides.
		return transition{State: lifecycle.Verifying, Message: "already rebooted"}, nil
	}
	if err := n.readyToGoDown(ctx); err != nil {
		return transition{}, err
	}
	// The next handler gives the order, because a step is stored before its effect.
	return transition{State: lifecycle.Rebooting, Step: stepOrdering, Message: "rebooting"}, nil
}

// awaitReboot orders the reboot or the power cycle, if that is the next step. Otherwise it waits for the reboot.
func awaitReboot(ctx context.Context, n *node) (transition, error) {
	switch step(n.record.Step) {
	case stepOrdering:
		return n.reboot(ctx)
	case stepPowerCycling:
		return transition{State: lifecycle.Rebooting, Step: stepOrdered, Message: "waiting for the node after the power cycle" + until(time.Now().Add(n.r.o.Timeouts.Reboot))}, n.powerCycle(ctx)
	default:
		return n.awaitBoot(ctx)
	}
}

// awaitBoot waits until the node has rebooted.
func (n *node) awaitBoot(ctx context.Context) (transition, error) {
	timeout := n.r.o.Timeouts.Reboot
	if n.record.API == talos.Legacy {
		timeout += n.r.o.Timeouts.Install // the node installs before it reboots
	}
	wait := beginRebootWait(timeout)
	if n.resumed && !n.hasOrderedReboot { // it has been away for a while, so its BMC is asked at once
		wait.examined = time.Time{}
	}

	noteFailure, stop := n.followLegacyUpgrade(ctx)
	defer stop()

	var errEvent error

	isBack := func(r Record, seen talos.Running) bool {
		switch errEvent = noteFailure(); {
		case errEvent != nil:
		case n.hasRebootedWithoutAPI(ctx, seen):
			errEvent = n.announceWait(ctx, "its Node has rebooted and is Ready, but its Talos API does not respond", wait.Deadline())
		case !seen.Reached && wait.isReadingDue():
			errEvent = n.explainSilence(ctx, wait)
		}

		return errEvent != nil || booted(r, seen)
	}

	for {
		verdict, seen, err := n.watch(ctx, time.Until(wait.Deadline()), isBack)

		switch err = cmp.Or(err, errEvent); {
		case err != nil:
			return transition{}, err
		case booted(n.record, seen):
			n.told = ""

			return transition{State: lifecycle.Verifying, Message: "it has rebooted"}, n.noteOwnReboot(ctx, seen)
		case verdict != VerdictGone || wait.IsOver():
			return n.rescueOrFail(ctx, verdict, seen)
		}
	}
}

// reboot gives the order. An earlier process may have given it already. Then reboot first waits for its effect, because
// a second order could hit the new boot.
func (n *node) reboot(ctx context.Context) (transition, error) {
	ordered := transition{State: lifecycle.Rebooting, Step: stepOrdered, Message: "waiting for its reboot" + until(time.Now().Add(n.r.o.Timeouts.Reboot))}
	if n.resumed {
		gone := func(r Record, seen talos.Running) bool { return !seen.Reached || booted(r, seen) }
		if _, seen, err := n.watch(ctx, n.r.o.Timeouts.Grace, gone); err != nil || gone(n.record, seen) {
			return ordered, err
		}
		if err := n.readyToGoDown(ctx); err != nil {
			return transition{}, err
		}
	}
	mode := n.chooseRebootMode()
	for attempt := 1; ; attempt++ {
		if objection := n.objection(ctx); objection != nil {
			return n.stopFor(ctx, objection)
		}
		// An earlier order may have had its effect during the wait for etcd.
		if (n.resumed || attempt > 1) && booted(n.record, n.r.inspect(ctx, n.record.Host)) {
			return ordered, nil
		}
		err := n.rebootOnce(ctx, mode)
		if countsAsOrdered(ctx, err) {
			n.hasOrderedReboot = true
			return ordered, nil
		}
		if seen := n.r.inspect(ctx, n.record.Host); !seen.Reached || booted(n.record, seen) {
			return ordered, ctx.Err()
		}
		if attempt == attempts {
			return transition{}, Failure(VerdictNeverRebooted, "reboot %s: %w", n.record.Host, err)
		}
		if err := clock.Sleep(ctx, n.r.o.Timeouts.Poll); err != nil {
			return transition{}, err
		}
		if err := n.readyToGoDown(ctx); err != nil {
			return transition{}, err
		}
	}
}

// countsAsOrdered says whether the run waits for the effect of a call that takes a node down. Such a node often cuts off
// its response. But an interrupted run may not have sent the request, so its step stays for the next process to check.
func countsAsOrdered(run context.Context, err error) bool {
	return err == nil || errors.Is(err, talos.ErrOutcomeUnknown) && run.Err() == nil
}

func (n *node) rebootOnce(ctx context.Context, mode talos.RebootMode) error {
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	return n.r.o.Talos.Reboot(ctx, n.record.Host, mode)
}
