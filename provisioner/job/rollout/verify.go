package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// verifyReboot waits until the node is as it should be for a while, and then removes our cordon. Only what the node
// reports counts, and not how a call ended.
func verifyReboot(ctx context.Context, n *node) (transition, error) {
	var verdict Verdict
	var seen talos.Running
	err := n.awaitUnlessReverted(ctx, func(ctx context.Context) (err error) {
		verdict, seen, err = n.awaitReady(ctx)
		if err != nil || verdict != VerdictUpgraded {
			return err
		}
		return n.verifyChange(ctx)
	})
	switch {
	case err != nil:
		return transition{}, err
	case n.blindReboots == 1 && (verdict == VerdictRolledBack || verdict == VerdictWrongSchematic):
		n.blindReboots++ // only once, or a node that loses every order would reboot for ever (I7)
		return transition{
			State: lifecycle.Drained, Message: "it has booted its old version, and can now install safely", Change: func(r *Record) { r.NetBooted = false },
		}, nil
	case verdict != VerdictUpgraded:
		return n.rescueOrFail(ctx, verdict, seen)
	}
	if err := n.noteUpgradedBoot(ctx, seen); err != nil {
		return transition{}, err
	}
	if !n.record.Cordoned {
		return transition{State: lifecycle.Uncordoned, Message: "it runs " + n.record.Target.String()}, nil
	}
	if err := n.enterStep(ctx, stepUncordoning, "uncordoning "+n.record.KubernetesName, nil); err != nil {
		return transition{}, err
	}
	return transition{
		State: lifecycle.Uncordoned, Message: "it runs " + n.record.Target.String() + " and is schedulable again",
		Change: func(r *Record) { r.Cordoned = false },
	}, n.uncordon(ctx)
}

// awaitReady watches a node that has rebooted, and says at once if something keeps failing there.
func (n *node) awaitReady(ctx context.Context) (Verdict, talos.Running, error) {
	timeout := n.r.o.Timeouts.Verify
	deadline := time.Now().Add(timeout)
	var errEvent error
	result, seen, err := n.watch(ctx, timeout, func(r Record, seen talos.Running) bool {
		isReady := judge(r, seen).verdict == VerdictUpgraded
		if isReady {
			n.deleteShutDownPods(ctx)
		}
		n.probePodAhead(ctx, isReady)
		errEvent = n.announceWait(ctx, listObstacles(seen), deadline)
		return errEvent != nil
	})
	return result, seen, cmp.Or(err, errEvent)
}

// listObstacles leaves out what every boot shows for a moment.
func listObstacles(seen talos.Running) string {
	text := verdict.Causes(seen)
	if seen.Stall.HasCause() {
		text = seen.Stall.Describe() + text
	}

	return strings.TrimPrefix(text, "; ")
}

// uncordon removes our cordon, if the node may have one.
func (n *node) uncordon(ctx context.Context) error {
	if !n.record.Cordoned {
		return nil
	}
	switch err := n.object().Uncordon(ctx); {
	case err == nil:
		return nil
	case n.record.Repair && (n.record.State == lifecycle.Verifying || n.record.State == lifecycle.Uncordoned) && n.record.Tried.IsZero():
		return Failure(VerdictUnfit, "the repair was applied, but has not helped: the Kubernetes API is not back, so the node is still cordoned: %w", err)
	default:
		return Failure(VerdictUncordon, "%w", err)
	}
}

// rescueOrFail is called if the node is not as it should be when the time is over.
func (n *node) rescueOrFail(ctx context.Context, verdict Verdict, seen talos.Running) (transition, error) {
	switch {
	case verdict == VerdictGone:
		return n.rescue(ctx, seen)
	case verdict == VerdictNeverRebooted && seen.Stage != "running":
		return n.rescueShutdown(ctx, seen)
	case n.record.Image != "" && (verdict == VerdictRolledBack || verdict == VerdictWrongSchematic):
		return transition{}, n.explainOldImage(ctx, verdict, seen)
	case verdict == VerdictNotReady && (seen.Stall.HasCause() || seen.Stall.Clock != ""):
		hint := advice.Text(advice.AskDiagnosis(n.r.o.Cluster))

		return transition{}, &failure{verdict: verdict, err: errors.New(describe(n.record, verdict, seen)), hint: hint}
	}
	return transition{}, Failure(verdict, "%s", describe(n.record, verdict, seen))
}

// describe explains a verdict to people.
func describe(r Record, v Verdict, seen talos.Running) string {
	switch v {
	case VerdictRolledBack:
		return fmt.Sprintf("it has rebooted, but runs %s as before, and not %s", seen.Version, r.Target)
	case VerdictNeverRebooted:
		return fmt.Sprintf("it has not rebooted: its boot ID is still %s, and it runs %s", r.BootID, seen.Version)
	case VerdictMaintenance:
		return "it is in maintenance mode, without its config"
	case VerdictWrongVersion:
		return fmt.Sprintf("it runs %s, and not %s", seen.Version, r.Target)
	case VerdictWrongSchematic:
		return fmt.Sprintf("it runs the schematic %q, and not %s", seen.Schematic, r.Schematic)
	case VerdictOtherMachine:
		return fmt.Sprintf("the machine at %s has the UUID %s, and the node had %s", r.Host, seen.Facts.UUID, r.UUID)
	case VerdictNotReady:
		if seen.Ready && seen.Err != nil {
			return fmt.Sprintf("it has booted, but %v", seen.Err)
		}
		return fmt.Sprintf("it has booted %s, but %s%s", seen.Version, cmp.Or(r.unready(seen), "it does not stay ready"), verdict.Causes(seen))
	default:
		return fmt.Sprintf("%s: %v", r.Host, seen.Err)
	}
}
