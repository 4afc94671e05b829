package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// ResumeCommand returns `provision resume`, which continues or abandons the open jobs of a cluster.
func ResumeCommand(a *session.App) *cobra.Command {
	var changes api.UpgradeRequest
	var abandons, identity string
	c := &cobra.Command{
		Use:   "resume",
		Short: "Continue what was stopped or has failed, and lift the suspensions of a cluster",
		Long: `resume lifts every suspension of a cluster, and continues its stopped or failed rollout
with the flags that began it, after showing the plan. Without a terminal, it needs --yes only
if that plan has more than was approved before. A config that a node has rolled back is tried
again. An installation, a removal, a wipe or an etcd restore is planned again with its
flags, and always needs a confirmation. If another job or a suspension has come since,
resume leaves it alone, and prints the command that continues it.
--abandon gives up any job but a rotation. status shows each open job and how to end it.
A daemon fetches first. resume refuses while it rejects a commit, or lacks your edits.

If the inventory no longer asks for the rollout, resume ends it instead. Healthy nodes
that provision has left cordoned are uncordoned. The daemon then reconciles the cluster.
With -o json, resume prints only the lifted suspensions.

Exit status: 0 resumed, or nothing was suspended; 1 a node failed; 2 usage, configuration or
inventory error; 3 the work cannot continue, or was not confirmed; 130 interrupted.`,
		Example: `  provision resume --cluster k8s-prod --dry-run
  provision resume --cluster k8s-prod`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("abandon") && abandons == "" { // an unset variable must not continue the job instead
				return session.UsageError("--abandon is empty: name a job that `provision status` shows")
			}
			s, err := a.OpenForCluster(cmd.Context())
			if err != nil {
				return err
			}
			changes.Exclude = a.Flags.Exclude
			r := &resumption{s: s, changes: changes, abandons: abandons, identity: identity, flags: givenFlags(cmd), prints: s.AsJSON, out: a.Out}
			if r.prints { // programs expect one list on stdout
				s.AsJSON, a.Out = false, a.ErrOut
			}
			return r.run(cmd.Context())
		},
	}
	p := c.Flags()
	p.BoolVar(&a.Flags.DryRun, "dry-run", false, "only show what would be continued; nothing is lifted or touched")
	p.BoolVar(&changes.AcceptDegradedStorage, "accept-degraded-storage", false, degradedStorageUsage)
	p.BoolVar(&changes.OutsideWindow, "outside-window", false, "continue even if no maintenance window is open")
	p.BoolVar(&changes.BMCRescue, "bmc-rescue", false, "power cycle a node once through its BMC if it does not come back")
	p.BoolVar(&changes.NoHealth, "no-health", false, "skip Talos' own health check, and ignore failing controllers and diagnostics")
	p.BoolVar(&changes.NoSnapshot, "no-snapshot", false, noSnapshotUsage)
	p.StringVar(&changes.Manifests, "manifests", "", "how to sync the Talos bootstrap manifests: prune, apply or skip (default as before)")
	p.StringVar(&abandons, "abandon", "", "give up the open job with this `id` instead; no machine is touched")
	addIdentity(c, &identity)
	a.AddYes(c, "continue without confirmation")
	return c
}

// resumption is one `provision resume`.
type resumption struct {
	s *session.Session
	// changes has the flags that amend those of the stopped rollout, and flags their names.
	changes api.UpgradeRequest
	flags   []string
	// abandons is the ID of the job to give up, and identity the key file for a restore.
	abandons, identity string
	// prints is true if the lifted suspensions go to out as data.
	prints bool
	out    io.Writer

	plan   api.Resumption
	before api.Condition
	lifted []api.Suspension
}

func (r *resumption) run(ctx context.Context) (err error) {
	s, n := r.s, needToSuspend(r.s)
	if r.abandons != "" {
		return r.printLifted(r.abandonJob(ctx))
	}
	if err := s.WithInventory(ctx, session.Need{Duty: daemon.Reads, Read: n.Read}, r.read); err != nil {
		return err
	}
	if r.changes.Exclude != "" && r.plan.Rollout == nil {
		return r.printLifted(r.abandonExcluded(ctx))
	}
	if r.continuesOrder() { // it may change the other jobs, and ends with the condition, which shows them
		return r.printLifted(r.continueOrder(ctx))
	}
	defer r.tellOvertaken()
	switch {
	case r.plan.Rollout != nil:
		n.Duty, n.InUse, n.Read = unlessDry(s, dutyOf(*r.plan.Rollout)), session.ExitRefused, func() error { return s.ReadNodes("") }
		err = s.WithInventory(ctx, n, r.continueRollout)
	case s.Flags.DryRun:
		n.Duty = daemon.Reads
		err = s.WithInventory(ctx, n, r.preview)
	case r.cleansUp():
		n.Duty, n.InUse = daemon.Works, session.ExitRefused
		err = s.WithInventory(ctx, n, r.liftAndCleanUp)
	default:
		r.lookForCordons(ctx)
		err = s.WithInventory(ctx, n, r.liftAndCleanUp)
	}
	return r.printLifted(err)
}

// printLifted ends a resumption that has ended with err.
func (r *resumption) printLifted(err error) error {
	if s := r.s; r.prints && (err == nil || r.lifted != nil) {
		s.AsJSON, s.Out = true, r.out
		err = cmp.Or(s.PrintJSON(append([]api.Suspension{}, r.lifted...)), err)
	}
	return err
}

func (r *resumption) read(ctx context.Context, d session.Daemon) error {
	c, err := r.s.Condition(ctx, d, r.s.Flags.Cluster)
	if err != nil {
		return err
	}
	r.before = *cmp.Or(c, &api.Condition{})
	r.plan, err = d.PlanResume(ctx, r.s.Flags.Cluster)
	return err
}

// cleansUp is false while a removal or a restore is unfinished, whose nodes stay cordoned.
func (r *resumption) cleansUp() bool {
	return (r.plan.Withdrawn || r.before.Has(api.BlockerCordoned) && !r.plan.Continues) && !r.before.Has(api.BlockerRemoval, api.BlockerRestore)
}

// lookForCordons asks the Nodes, because the state only knows the cordons of the newest rollout. It is only a precaution, so a
// cluster that cannot be asked does not keep its suspensions.
func (r *resumption) lookForCordons(ctx context.Context) {
	isInJob := r.plan.Continues || r.before.Running != "" || r.before.Has(api.BlockerRemoval, api.BlockerRestore)
	if isInJob {
		return
	}
	err := r.s.WithDaemon(ctx, r.needToAbandon(), r.cleanUp)
	refusal, isRefusal := errors.AsType[*session.StatusError](err)
	lacksAccess := isRefusal && refusal.Status == session.ExitUsage // as in an inventory without a talosconfig
	if err != nil && !lacksAccess && ctx.Err() == nil {
		session.Say(r.s.ErrOut, "warning: the Nodes were not checked for cordons: %v\n", err)
	}
}

func (r *resumption) lift(ctx context.Context, d session.Daemon) (err error) {
	if r.lifted, err = d.Resume(ctx, r.s.Flags.Cluster); err == nil && len(r.lifted) > 0 {
		session.Say(r.s.ErrOut, "%s is no longer suspended\n", r.s.Flags.Cluster)
	}
	return err
}

// preview shows what liftAndCleanUp would lead to.
func (r *resumption) preview(ctx context.Context, d session.Daemon) error {
	if r.before.Cluster != "" {
		r.s.PrintConditions(r.s.Out, r.before)
	} else {
		session.Say(r.s.Out, "%s is not suspended\n", r.s.Flags.Cluster)
	}
	if r.plan.Withdrawn {
		session.Say(r.s.Out, "The inventory no longer asks for the last rollout, so it would be ended.\n")
	}
	if r.cleansUp() {
		session.Say(r.s.Out, "The healthy nodes that provision has cordoned would be uncordoned.\n")
	}
	return r.printAutomatic(ctx, d, r.s.Out)
}

// printAutomatic shows the rollouts that the daemon starts by itself once the cluster is not suspended.
func (r *resumption) printAutomatic(ctx context.Context, d session.Daemon, w io.Writer) error {
	if d.Own() || r.plan.Withdrawn { // the comparison is from before its end
		return nil
	}
	all, err := d.Remote.Comparisons(ctx)
	for _, c := range all {
		automatic := slices.DeleteFunc(c.Rollouts, func(r api.Rollout) bool { return !r.Automatic })
		if c.Cluster == r.s.Flags.Cluster && len(automatic) > 0 {
			session.Say(w, "The daemon then starts these rollouts by itself.\n")
			printRollouts(w, wholePlan{Plan: api.Plan{Cluster: c.Cluster}, Rollouts: automatic})
			session.Say(w, "\n")
		}
	}
	return err
}

func (r *resumption) liftAndCleanUp(ctx context.Context, d session.Daemon) (err error) {
	s := r.s
	if r.before.Has(api.BlockerSuspended) {
		err = r.printAutomatic(ctx, d, s.ErrOut)
	}
	if err == nil && !d.Own() {
		if err := r.confirmRepeatedLoss(ctx); err != nil {
			return err
		}
	}
	if err == nil && r.cleansUp() { // first, so that the daemon does not do the same beside it
		err = r.cleanUp(ctx, d)
	}
	if err = cmp.Or(r.lift(ctx, d), err); err != nil {
		return err
	}
	if r.plan.Continues {
		session.Say(s.ErrOut, "the rollout goes on without a resume; follow it with `%s`\n", s.Flags.Propose("watch"))
	}
	if len(r.lifted) == 0 && !r.cleansUp() {
		session.Say(s.ErrOut, "%s is not suspended\n", s.Flags.Cluster)
	}
	if !r.cleansUp() { // otherwise the daemon has yet to look again
		tellCondition(ctx, s, d)
	}
	return nil
}

// confirmRepeatedLoss asks before the daemon may give a recovered node the Talos that it could not boot.
func (r *resumption) confirmRepeatedLoss(ctx context.Context) error {
	s := r.s
	i := slices.IndexFunc(r.before.Blockers, func(b api.Blocker) bool { return b.Code == api.BlockerSuspended && len(b.Nodes) > 0 })
	if i < 0 {
		return nil
	}
	session.Say(s.ErrOut, "warning: unless you have reverted it, the inventory asks for the Talos that %s could not boot\n",
		strings.Join(r.before.Blockers[i].Nodes, ", "))
	switch {
	case s.Flags.Yes:
		return nil
	case !s.Terminal:
		return session.ExitWith(session.ExitRefused, s.Flags.Cluster+" stays suspended: revert that change and push, or pass --yes to try it again")
	}
	session.Say(s.ErrOut, "Continue? Type yes: ")
	return s.AskYes(ctx)
}

// awaitCleanup waits for each node that is still in try mode. A daemon that runs elsewhere does so by itself.
func (r *resumption) awaitCleanup(ctx context.Context, d session.Daemon) (done api.Cleanup, err error) {
	s := r.s

	for {
		s.Meanwhile(func() string { return "checking the nodes of " + s.Flags.Cluster }, func() { done, err = d.CleanUp(ctx, s.Flags.Cluster) })

		trial, isInTryMode := errors.AsType[*rollout.TryModeError](err)
		if !isInTryMode {
			return done, err
		}

		session.Say(s.ErrOut, "%s is in try mode; waiting until Talos has rolled it back (%s UTC)\n", trial.Node, trial.Until.UTC().Format(time.TimeOnly))

		if err := clock.Sleep(ctx, time.Until(trial.Until)); err != nil {
			return done, err
		}
	}
}

func (r *resumption) cleanUp(ctx context.Context, d session.Daemon) error {
	s := r.s
	done, err := r.awaitCleanup(ctx, d)
	if done.Ended != "" {
		session.Say(s.ErrOut, "the %s has ended, because the inventory no longer asks for it; `%s` shows what is left\n", done.Ended, s.Flags.Propose("plan"))
	}
	if len(done.Uncordoned) > 0 {
		session.Say(s.ErrOut, "uncordoned %s\n", strings.Join(done.Uncordoned, ", "))
	}
	for _, o := range done.Cordoned {
		session.Say(s.ErrOut, "%s, so it stays cordoned\n  -> %s\n", o.Text, o.Hint)
	}
	return err
}

// amendRequest applies the flags of resume to the request of the stopped rollout.
func amendRequest(request, with api.UpgradeRequest) api.UpgradeRequest {
	request.Exclude = strings.Trim(request.Exclude+","+with.Exclude, ",") // the selection never grows (I16)
	request.Manifests = cmp.Or(with.Manifests, request.Manifests)
	request.OutsideWindow, request.BMCRescue = with.OutsideWindow, request.BMCRescue || with.BMCRescue
	request.AcceptDegradedStorage = with.AcceptDegradedStorage
	request.NoHealth, request.NoSnapshot = request.NoHealth || with.NoHealth, request.NoSnapshot || with.NoSnapshot
	return request
}

func (r *resumption) continueRollout(ctx context.Context, d session.Daemon) error {
	for _, b := range r.before.Blockers {
		if b.Reason == string(rollout.SoftwareWipe) {
			session.Say(r.s.ErrOut, "%s\n  -> %s\n", b.Message, b.Hint)
		}
	}
	run := func() error {
		request := amendRequest(*r.plan.Rollout, r.changes)
		job := &resumeJob{rolloutJob: &rolloutJob{s: r.s, d: d, request: request, flags: r.flags, awaitsWindow: !d.Own()}, r: r}
		return runJob(ctx, r.s, d, job)
	}
	if err := run(); !errors.Is(err, errDaemonGoesFirst) {
		return err
	}
	if err := r.awaitDaemonsJobs(ctx, d); err != nil {
		return err
	}
	return run()
}

// resumeJob is a rolloutJob that lifts the suspensions when it starts.
type resumeJob struct {
	*rolloutJob
	r *resumption
}

// codesWithRolloutFlag are the refusals that a flag of the rollout's own command overcomes.
var codesWithRolloutFlag = []finding.Code{
	finding.CodeCanaryUnknown, finding.CodeDowngrade, finding.CodeHealth, finding.CodeKubernetesAPI, finding.CodeKubernetesPath,
	finding.CodeKubernetesUnsure, finding.CodeNeedsUncordon, finding.CodePath, finding.CodePathUnknown, finding.CodeSingleNode,
}

// review names the command that takes the flags which a refusal may advise. A restored state has none of the earlier ones.
func (j *resumeJob) review() error {
	err := j.rolloutJob.review()
	advisesFlag := func(f finding.Finding) bool { return slices.Contains(codesWithRolloutFlag, f.Code) }
	if j.request.Continue && slices.ContainsFunc(j.planned.Blocked(), advisesFlag) {
		session.Say(j.s.ErrOut, "To continue with a flag that resume lacks, add it to `%s`.\n", api.RolloutCommand(kinds.Of(j.planned.Software), j.request))
	}
	return err
}

// confirm needs no terminal for what has been approved before.
func (j *resumeJob) confirm(ctx context.Context) error {
	if j.approved && !j.s.Terminal {
		return nil
	}
	return j.rolloutJob.confirm(ctx)
}

// start lifts them first, because the rollout may fail at once and suspend the cluster anew.
func (j *resumeJob) start(ctx context.Context) (work, error) {
	if j.r.plan.Recovers { // otherwise a daemon would upgrade the node again
		return j.rolloutJob.start(ctx)
	}
	if len(j.r.lifted) > 0 { // a suspension that has begun since is not this command's to lift (I19)
		return j.startUnlessSuspended(ctx)
	}
	if err := j.r.lift(ctx, j.d); err != nil {
		return work{}, err
	}
	if j.d.Own() || len(j.r.lifted) == 0 {
		return j.rolloutJob.start(ctx)
	}
	return j.startAfterDaemon(ctx)
}

func (j *resumeJob) report() error {
	if j.ended.Waits != "" && j.ended.Blocked == "" {
		session.Say(j.s.ErrOut, "the daemon continues the rollout by itself, and waits for %s\n", j.ended.Waits)
		return nil
	}
	return j.rolloutJob.report()
}
