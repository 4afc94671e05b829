package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rotate"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

type rotateFlags struct {
	upgradeFlags
	secrets                                        []string
	keepPods, revert, dropRetiredKeys, fromCluster bool
	talosconfig                                    string
}

// passFlags are the flags of a rollout that apply to each pass.
var passFlags = []string{
	"max-unavailable", "evict-bare-pods", "keep-emptydir", "no-health", "single-node", "bmc-rescue", "powercycle", "no-snapshot",
	"outside-window", "gate-timeout", "drain-timeout", "reboot-timeout", "verify-timeout", "accept-degraded-storage",
}

// RotateCommand returns `provision cluster rotate`, which replaces the secrets of a running cluster.
func RotateCommand(a *session.App) *cobra.Command {
	// No patch can fix a pass that a node has rolled back, so running the command again means to retry it.
	f := rotateFlags{upgradeFlags: upgradeFlags{UpgradeRequest: api.UpgradeRequest{Config: true, Retry: true}}}
	c := &cobra.Command{
		Use:   "rotate",
		Short: "Replace a cluster's CAs, tokens and keys, and store the new ones in its secrets bundle",
		Long: `rotate replaces secrets in three config rollouts: all nodes accept the new ones, use
them, and drop the old ones. Each stage is first written to the secrets bundle, and to
a recovery copy in ~/.local/state/provision. A bundle of sops is encrypted for today's
rule in .sops.yaml. The next pass begins when every member has finished the one before.
The trustd token reboots every node. Once the control planes use a new Kubernetes CA or
service account key, older pods are restarted under their disruption budgets.

The same command continues a rotation that was stopped, killed or rolled back. If a
daemon reads the inventory from git, rotate waits before each pass until you have committed
and pushed the bundle. Without a terminal, it exits with 3 instead: push, and run it again.
The etcd CA and the cluster secret cannot be rotated.

Exit status: 0 done; 1 a node or a check failed; 2 usage, configuration or inventory error;
3 refused for safety, or waiting for a commit or for pods; 130 interrupted.`,
		Example: `  provision cluster rotate k8s-prod --dry-run
  provision cluster rotate k8s-prod --secrets talos-ca,kubernetes-ca
  provision cluster rotate k8s-prod --revert`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("secrets") && len(f.secrets) == 0 {
				return session.UsageError("--secrets is empty: name some of %s, or omit the flag", strings.Join(rotation.Rotatable(), ", "))
			}
			return rotateSecrets(cmd.Context(), a, f)
		},
	}
	f.shareFlags(c, passFlags)
	p := c.Flags()
	p.Lookup("drain-timeout").Usage = "timeout for draining a node, and for restarting a pod (default from provision.yaml)"
	p.Lookup("no-snapshot").Usage = "take no etcd snapshot first; with --drop-retired-keys and no backup section, also confirms that no older snapshot is needed"
	p.StringSliceVar(&f.secrets, "secrets", nil, "secrets to rotate, separated by commas: "+strings.Join(rotation.Rotatable(), ", ")+"; the last three need version contract v1.14 (default all that the cluster allows)")
	p.BoolVar(&f.keepPods, "keep-pods", false, "restart no pods, but stop before the last pass and name those that may hold the old secrets")
	p.BoolVar(&f.revert, "revert", false, "take the unfinished rotation back; not possible once its last pass has begun")
	p.BoolVar(&f.dropRetiredKeys, "drop-retired-keys", false, "remove the encryption keys that earlier rotations have kept for older etcd snapshots")
	p.BoolVar(&f.fromCluster, "from-cluster", false, "rotate nothing, but update the bundle with the secrets that the control planes have, such as after talosctl rotate-ca")
	p.StringVar(&f.talosconfig, "talosconfig", "", "with --from-cluster, a talosconfig `file` that the nodes accept, if the Talos CA has changed")
	a.AddYes(c, "rotate without confirmation")
	p.BoolVar(&a.Flags.DryRun, "dry-run", false, "only show the plan; nothing is touched or written")
	c.MarkFlagsMutuallyExclusive("secrets", "revert", "drop-retired-keys", "from-cluster")
	return c
}

func rotateSecrets(ctx context.Context, a *session.App, f rotateFlags) error {
	if err := rotation.CheckNames(f.secrets); err != nil {
		return session.UsageError("--secrets: %v", err)
	}
	if f.talosconfig != "" && !f.fromCluster {
		return session.UsageError("--talosconfig needs --from-cluster")
	}
	s, err := a.OpenForCluster(ctx)
	if err == nil {
		err = s.ReadNodes("")
	}
	if err != nil {
		return err
	}
	f.Cluster = a.Flags.Cluster
	if f.fromCluster {
		return importSecrets(ctx, s, f.Cluster, f.talosconfig)
	}
	if err := refuseOutdatedBundle(s); err != nil {
		return err
	}
	file, err := bundlefile.Open(s.Config.Inventory, s.Tree.Nodes, f.Cluster)
	if err != nil {
		return session.UsageError("rotate the secrets of %s: %v", f.Cluster, err)
	}
	return s.WithInventory(ctx, session.Need{
		Duty: unlessDry(s, daemon.Works), InUse: session.ExitRefused, Rewrites: file.Path,
	}, func(ctx context.Context, d session.Daemon) error {
		if err := runJob(ctx, s, d, &rotationJob{s: s, d: d, flags: f, file: file}); err != nil || s.Flags.DryRun {
			return cmp.Or(refuseOutdatedBundle(s), err) // git may have replaced the file meanwhile
		}
		if err := renewTalosconfig(ctx, s, f.Cluster, file.Bundle); err != nil {
			return err
		}
		warnOfLeftSuspensions(ctx, s, d)
		return nil
	})
}

// rotationJob is the jobCommand of a whole rotation. Only the operator's checkout can store a stage, so the passes are the
// daemon's jobs, and this command drives them.
type rotationJob struct {
	s     *session.Session
	d     session.Daemon
	flags rotateFlags
	file  *bundlefile.File
	// first is the stage that the plan begins with, which may not be stored yet.
	first   *rotation.Bundle
	planned rotationPlan
	// paused is true if an earlier command has stored --keep-pods, so that this one may end the pause.
	paused bool
}

func (j *rotationJob) subject() string { return "the nodes of " + j.flags.Cluster }

// again returns the command that goes on from here. Until the first stage has them, it also needs the flags that choose that stage (I16).
func (j *rotationJob) again() string {
	f := j.flags
	command := api.RotationCommand(f.UpgradeRequest)
	if j.first != nil {
		return command.Inline()
	}

	command = command.WithValue("--secrets", strings.Join(f.secrets, ","))
	if f.revert {
		command = command.With("--revert")
	}
	if f.dropRetiredKeys {
		command = command.With("--drop-retired-keys")
	}
	if f.keepPods {
		command = command.With("--keep-pods")
	}

	return command.Inline()
}

// start stores the first stage before any node gets it. A stage that is stored already may lack its recovery copy.
func (j *rotationJob) start(ctx context.Context) (work, error) {
	return work{lead: j.lead}, j.storeFirst(ctx)
}

func (j *rotationJob) storeFirst(ctx context.Context) error {
	if err := j.file.Write(ctx, j.first); err != nil {
		return session.ExitWith(session.ExitRefused, "no node was changed: "+err.Error())
	}
	return session.Tell(j.s.ErrOut, "wrote the recovery copy %s\n", j.planned.Storage.Copy)
}

// lead runs the passes that are left.
func (j *rotationJob) lead(ctx context.Context) error {
	err := rotate.RunPasses(ctx, j.file.Bundle, j)
	if _, paused := errors.AsType[*rotate.PausedError](err); paused {
		return session.ExitWith(session.ExitRefused, err.Error()+"; restart them, and drop the old secrets with "+j.again())
	}
	if errors.Is(err, rotate.ErrDiffering) {
		return session.ExitWith(session.ExitFailed, err.Error()+": see "+advice.ConfigDiff.Of(j.flags.Cluster).Inline()+", and continue with "+j.again())
	}
	return err
}

// BeginPass implements rotate.Driver.
func (j *rotationJob) BeginPass(state *rotation.State) {
	session.Say(j.s.ErrOut, "\n%s of the rotation of %s, as stored in %s\n", state.Pass.Describe(), j.flags.Cluster, session.RootForReports(j.file.Path))
}

// StoreStage implements rotate.Driver.
func (j *rotationJob) StoreStage(ctx context.Context, next *rotation.Bundle) error {
	return j.file.Write(ctx, next)
}

// RunRollout implements rotate.Driver.
func (j *rotationJob) RunRollout(ctx context.Context) (progress rotate.Progress, err error) {
	if err := j.requireSecondCopy(ctx); err != nil {
		return progress, err
	}
	pass := &passJob{rolloutJob{s: j.s, d: j.d, request: j.flags.UpgradeRequest}, j}
	err = runJob(ctx, j.s, j.d, pass)
	j.flags.OutsideWindow = pass.request.OutsideWindow
	switch {
	case errors.Is(err, errPassDone):
		progress.Done = true
		if stale := pass.planned.Rotation.StalePods; !j.mayKeep(stale) {
			progress.StalePods = stale
		}
		return progress, nil
	case errors.Is(err, session.ErrInterruptedEarly): // that is only true of this rollout
		return progress, session.ExitWith(session.ExitInterrupted,
			fmt.Sprintf("interrupted: %s has the unfinished rotation; continue it with %s", session.RootForReports(j.file.Path), j.again()))
	case err == nil, pass.ended.Withdrawn:
		return progress, nil
	case errors.Is(err, api.ErrBusy), errors.Is(err, api.ErrPlanChanged):
		return progress, j.followDaemon(ctx, pass, err)
	}
	return progress, err
}

// followDaemon waits for the rollout of a pass that the daemon has begun by itself. It returns busy if another job is in the way.
func (j *rotationJob) followDaemon(ctx context.Context, pass *passJob, busy error) error {
	if j.d.Own() {
		return busy
	}
	jobs, err := j.d.Remote.Jobs(ctx, j.flags.Cluster)
	i := slices.IndexFunc(jobs, func(job api.Job) bool { return job.Active })
	switch {
	case i < 0: // it has ended meanwhile
		return err
	case jobs[i].Kind != string(rollout.SoftwareConfig):
		return busy
	}
	err = follow(ctx, j.s, j.d, work{
		name: "the config change " + jobs[i].ID, events: api.StreamOptions{After: jobs[i].After, Cluster: j.flags.Cluster},
		wait: func(ctx context.Context) (err error) {
			pass.ended, err = j.d.WaitUpgrade(ctx, j.flags.Cluster, jobs[i].ID)
			return err
		},
	})
	if err != nil || pass.ended.Withdrawn {
		return err
	}
	return pass.report() // a stop or a failure also ends this command (I19)
}

func (j *rotationJob) report() error {
	done := "rotated"
	if j.first.Rotation == nil || j.first.Rotation.Reverted {
		done = "took back the rotation of"
	} else if j.first.Rotation.Has(rotation.RetiredKeys) {
		done = "removed"
	}
	session.Say(j.s.ErrOut, "\n%s %s of %s: %s\n", done, strings.Join(j.planned.names(), ", "), j.flags.Cluster, adviseSharing(j.file.Path, j.planned.Storage))
	if pods := j.planned.TalosconfigPods; len(pods) > 0 {
		session.Say(j.s.ErrOut, "Restart these pods, unless they reload their talosconfig: %s\n", strings.Join(pods, ", "))
	}
	return nil
}

var errPassDone = errors.New("the pass is done")

// passJob is the rollout of one pass. The operator has confirmed it with the rotation.
type passJob struct {
	rolloutJob
	rotation *rotationJob
}

func (j *passJob) plan(ctx context.Context) (err error) {
	if j.planned, err = j.rotation.planStage(ctx, &j.request); err != nil {
		return err
	}
	if j.planned.Rotation.Done && j.planned.Continues == "" && len(j.planned.Blocked()) == 0 {
		return errPassDone
	}
	return j.rolloutJob.plan(ctx)
}

// fitHintToRotation keeps a rollout's finding from proposing flags that `cluster rotate` does not have.
func fitHintToRotation(f finding.Finding) finding.Finding {
	f.Hint = kinds.OmitExclude(string(f.Code), f.Hint)
	if f.Code == finding.CodeKubernetesAPI {
		f.Hint = "a rotation needs the Kubernetes API: check that the cluster endpoint responds from the host of the daemon, or from this one if there is none"
	}
	return f
}

func (j *passJob) review() error {
	for i, f := range j.planned.Findings {
		if f.Code == finding.CodeBusy { // most likely with this pass, which is no refusal to print
			return &api.Error{Code: api.CodeBusy, Message: f.Text, Hint: f.Hint}
		}
		j.planned.Findings[i] = fitHintToRotation(f)
	}
	if err := j.rolloutJob.review(); err != nil {
		return err
	}
	if pass := j.planned.Rotation; pass == nil || pass.OtherChanges {
		return session.ExitWith(session.ExitRefused,
			fmt.Sprintf("the configs have changes besides the rotation: apply both with %s, and continue with %s",
				advice.ConfigApply.Of(j.request.Cluster).Inline(), j.rotation.again()))
	}
	return nil
}

func (j *passJob) confirm(context.Context) error { return nil }

func (j *passJob) report() error {
	message := j.ended.Error + "; when that is fixed, continue with " + j.rotation.again()
	if j.ended.Outcome == api.UpgradeFailed && !j.s.AsJSON {
		tellResult(j.s, j.ended, "changed")
	}
	return outcomeStatus(j.ended.Outcome, message, "continue the rotation with "+j.rotation.again())
}
