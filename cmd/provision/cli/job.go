package cli

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// jobCommand adapts a rollout, a removal, a wipe, a restore or a rotation to runJob. A value serves one command.
type jobCommand interface {
	// subject names what a plan looks at.
	subject() string
	plan(ctx context.Context) error
	// review prints the plan. Its error has the exit status if the plan is refused.
	review() error
	confirm(ctx context.Context) error
	start(ctx context.Context) (work, error)
	// report prints how the job has ended. Its error has the exit status.
	report() error
}

// runJob shows a plan, asks the operator, and follows the job that the daemon starts. With --dry-run, it only shows the plan.
func (s *session) runJob(ctx context.Context, d daemonClient, job jobCommand) (err error) {
	s.tellLooking(job.subject())
	if err := job.plan(ctx); err != nil {
		return planError(ctx, err)
	}
	if err := job.review(); err != nil || s.flags.dryRun {
		return s.diagnoseFailure(ctx, d, err)
	}
	if err := job.confirm(ctx); err != nil {
		return err
	}
	var w work
	s.meanwhile(func() string { return "checking that the plan is unchanged" }, func() { w, err = job.start(ctx) })
	if err != nil {
		return err
	}
	follow := func(ctx context.Context) error { return s.follow(ctx, d, w) }
	switch {
	case w.lead != nil:
		err = w.lead(ctx)
	case w.board == nil:
		err = follow(ctx)
	default:
		err = s.showing(ctx, *w.board, follow)
	}
	if err != nil {
		return err
	}
	return s.diagnoseFailure(ctx, d, job.report())
}

// runRepeatableJob is runJob for a job that the same command continues.
func (s *session) runRepeatableJob(ctx context.Context, d daemonClient, job jobCommand) error {
	if err := s.runJob(ctx, d, job); err != nil || s.flags.dryRun {
		return err
	}
	s.warnOfLeftSuspensions(ctx, d)
	return nil
}

// warnOfLeftSuspensions follows a finished job. A stop or a failure of an earlier attempt has suspended the cluster, and only
// resume lifts that (I19).
func (s *session) warnOfLeftSuspensions(ctx context.Context, d daemonClient) {
	if s.liftsSuspensions {
		return
	}
	suspensions, _ := d.suspensions(ctx, s.flags.cluster) // the job is done, and `status` shows them too
	for _, one := range suspensions {
		if one.Cause == store.SuspendedByStop || one.Cause == store.SuspendedByFailure {
			say(s.errOut, "warning: %s; %s\n", one.Text(), one.Remedy(s.flags.resumeLine()))
		}
	}
}

// tellObstacles ends a plan.
func tellObstacles(out io.Writer, notes []string, refusals []api.Obstacle) {
	for _, note := range notes {
		say(out, "\n%s\n", note)
	}
	for _, o := range refusals {
		say(out, "\nrefused (%s): %s\n", o.Code, o.Text)
		if o.Hint != "" {
			say(out, "  -> %s\n", o.Hint)
		}
	}
}

// refusedStatus returns an error with the exit status of a plan that has refusals, or nil.
func refusedStatus(refusals []api.Obstacle) error {
	if len(refusals) == 0 {
		return nil
	}
	codes := make([]string, 0, len(refusals))
	for _, o := range refusals {
		codes = append(codes, o.Code)
	}
	return &statusError{exitRefused, "refused, and nothing was touched: " + strings.Join(slices.Compact(codes), ", ")}
}

// outcomeStatus returns an error with the exit status of a job that has ended. again says how to continue after an interruption.
func outcomeStatus(outcome, message, again string) error {
	switch outcome {
	case api.UpgradeDone:
		return nil
	case api.UpgradeRefused:
		return &statusError{exitRefused, message}
	case api.UpgradeFailed:
		return &statusError{exitFailed, message}
	}
	return &statusError{exitInterrupted, "interrupted: " + again}
}

// rerunStatus is outcomeStatus for a job that the same command continues.
func rerunStatus(outcome, message string) error {
	const again = "run it again to continue"
	if outcome == api.UpgradeFailed {
		message = strings.TrimSpace(message) + "; when that is fixed, " + again
	}
	return outcomeStatus(outcome, message, again)
}

var errInterruptedEarly = &statusError{exitInterrupted, "interrupted: nothing was touched"}

// planError returns the error of a job that could not be planned.
func planError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errInterruptedEarly
	}
	return err
}
