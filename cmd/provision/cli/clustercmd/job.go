package clustercmd

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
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
func runJob(ctx context.Context, s *session.Session, d session.Daemon, job jobCommand) (err error) {
	tellLooking(s, job.subject())
	if err := job.plan(ctx); err != nil {
		return planError(ctx, err)
	}
	if err := job.review(); err != nil || s.Flags.DryRun {
		return diagnoseFailure(ctx, s, d, err)
	}
	if err := job.confirm(ctx); err != nil {
		return err
	}
	var w work
	s.Meanwhile(func() string { return "checking that the plan is unchanged" }, func() { w, err = job.start(ctx) })
	if err != nil {
		return err
	}
	follow := func(ctx context.Context) error { return follow(ctx, s, d, w) }
	switch {
	case w.lead != nil:
		err = w.lead(ctx)
	case w.board == nil:
		err = follow(ctx)
	default:
		err = s.Showing(ctx, *w.board, follow)
	}
	if err != nil {
		return err
	}
	return diagnoseFailure(ctx, s, d, job.report())
}

// runRepeatableJob is runJob for a job that the same command continues.
func runRepeatableJob(ctx context.Context, s *session.Session, d session.Daemon, job jobCommand) error {
	if err := runJob(ctx, s, d, job); err != nil || s.Flags.DryRun {
		return err
	}
	warnOfLeftSuspensions(ctx, s, d)
	return nil
}

// warnOfLeftSuspensions follows a finished job. A stop or a failure of an earlier attempt has suspended the cluster, and only
// resume lifts that (I19).
func warnOfLeftSuspensions(ctx context.Context, s *session.Session, d session.Daemon) {
	if s.LiftsSuspensions {
		return
	}
	suspensions, _ := d.SuspensionsFor(ctx, s.Flags.Cluster) // the job is done, and `status` shows them too
	for _, one := range suspensions {
		if one.Cause == store.SuspendedByStop || one.Cause == store.SuspendedByFailure {
			session.Say(s.ErrOut, "warning: %s; %s\n", one.Text(), one.Remedy(s.Flags.ResumeLine()))
		}
	}
}

// tellObstacles ends a plan.
func tellObstacles(out io.Writer, notes []string, refusals []api.Obstacle) {
	for _, note := range notes {
		session.Say(out, "\n%s\n", note)
	}
	for _, o := range refusals {
		session.Say(out, "\nrefused (%s): %s\n", o.Code, o.Text)
		if o.Hint != "" {
			session.Say(out, "  -> %s\n", o.Hint)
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
	return session.ExitWith(session.ExitRefused, "refused, and nothing was touched: "+strings.Join(slices.Compact(codes), ", "))
}

// outcomeStatus returns an error with the exit status of a job that has ended. again says how to continue after an interruption.
func outcomeStatus(outcome, message, again string) error {
	switch outcome {
	case api.UpgradeDone:
		return nil
	case api.UpgradeRefused:
		return session.ExitWith(session.ExitRefused, message)
	case api.UpgradeFailed:
		return session.ExitWith(session.ExitFailed, message)
	}
	return session.ExitWith(session.ExitInterrupted, "interrupted: "+again)
}

// rerunStatus is outcomeStatus for a job that the same command continues.
func rerunStatus(outcome, message string) error {
	const again = "run it again to continue"
	if outcome == api.UpgradeFailed {
		message = strings.TrimSpace(message) + "; when that is fixed, " + again
	}
	return outcomeStatus(outcome, message, again)
}

// planError returns the error of a job that could not be planned.
func planError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return session.ErrInterruptedEarly
	}
	return err
}

// diagnoseFailure lets a job that was refused or has failed end with the condition of its cluster. It returns err.
func diagnoseFailure(ctx context.Context, s *session.Session, d session.Daemon, err error) error {
	status, isStatus := errors.AsType[*session.StatusError](err)
	hasFailed := isStatus && (status.Status == session.ExitFailed || status.Status == session.ExitRefused)
	if !hasFailed || s.AsJSON || s.PrintsMarkdown() || ctx.Err() != nil {
		return err
	}

	c, _ := s.Diagnose(ctx, d, s.Flags.Cluster) // the error of the job is what matters
	if c == nil || len(c.Blockers) == 0 || c.Blockers[0].Cause == causes.RolloutPending {
		return err
	}

	s.Epilogue = func() {
		session.Say(s.ErrOut, "\n")
		s.PrintConditions(s.ErrOut, *c)
	}

	return err
}
