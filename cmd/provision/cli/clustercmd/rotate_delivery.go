package clustercmd

import (
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/servicecmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

const (
	// deliveryTimeout leaves time for the review of a merge request.
	deliveryTimeout = time.Hour
	deliveryPoll    = 3 * time.Second
)

// planStage plans the config rollout, once the daemon has the stage of the local bundle. It continues an unfinished one.
func (j *rotationJob) planStage(ctx context.Context, r *api.UpgradeRequest) (plan rollout.Plan, err error) {
	stage, deadline := j.file.Bundle.Rotation.Stage(), time.Now().Add(deliveryTimeout)
	for told := false; ; told = true {
		var info api.InventoryInfo
		if !j.d.Own() {
			info, _ = j.d.Remote.FetchInventory(ctx) // the plan fails too if it matters
		}
		if plan, _, err = readUpgradePlan(ctx, j.d, *r); err != nil {
			return plan, err
		}
		if plan.Rotation == nil && stage == "" || plan.Rotation != nil && plan.Rotation.Stage == stage {
			r.Continue = plan.Continues != "" && stage != ""
			return plan, nil
		}
		if j.d.Own() { // the plan says why it has no bundle
			return plan, session.ExitWith(session.ExitRefused, "the secrets bundle cannot be used: run `provision inventory validate`")
		}
		// A script can only push once this command has ended.
		if !j.s.Terminal || j.s.Flags.DryRun || stage == "" || time.Now().After(deadline) {
			return plan, session.ExitWith(session.ExitRefused, j.adviseDelivery(ctx)+"\nThen run "+j.again()+".")
		}
		if !told {
			session.Say(j.s.ErrOut, "%s\nDo that in another terminal. This command goes on when the daemon has the file.\n", session.Lines(j.adviseDelivery(ctx)))
		}
		if err := j.awaitDelivery(ctx, info, deadline); err != nil {
			return plan, err
		}
	}
}

// requireSecondCopy keeps new keys from the nodes while only a CI job has them. A daemon has its own copy when it gets them.
func (j *rotationJob) requireSecondCopy(ctx context.Context) error {
	if !j.d.Own() || j.file.HasSecondCopy() {
		return nil
	}
	const lasting = "set XDG_STATE_HOME to a directory that outlives the job"
	file, pass := session.RootForReports(j.file.Path), j.file.Bundle.Rotation.Pass.Describe()
	remedy := lasting
	if j.isInGit(ctx) {
		remedy = "commit and push that file, or " + lasting
	}
	return session.ExitWith(session.ExitRefused,
		fmt.Sprintf("%s has %s, and its recovery copy ends with this CI job, so no node has got it: %s; then run %s", file, pass, remedy, j.again()))
}

// awaitDelivery returns when the daemon may have another bundle, or at the deadline.
func (j *rotationJob) awaitDelivery(ctx context.Context, last api.InventoryInfo, deadline time.Time) error {
	needsCommit := last.Commit != nil && j.isInGit(ctx)
	told := ""
	for time.Now().Before(deadline) {
		if err := clock.Sleep(ctx, deliveryPoll); err != nil {
			return err
		}
		info, err := j.d.Remote.FetchInventory(ctx)
		if err != nil || !needsCommit || info.Generation != last.Generation {
			return err
		}
		if info.Refused != nil && servicecmd.RefusalReason(*info.Refused) != told {
			told = servicecmd.RefusalReason(*info.Refused)
			session.Say(j.s.ErrOut, "warning: still waiting, because the daemon cannot use the latest commit: %s\n", session.Lines(told))
		}
	}
	return nil
}

func (j *rotationJob) isInGit(ctx context.Context) bool {
	stored, _ := fileset.Read(j.file.Path) // it was read before
	return belongsInGit(protection.Of(ctx, j.file.Path, stored))
}

// adviseDelivery says how the daemon gets the stored stage.
func (j *rotationJob) adviseDelivery(ctx context.Context) string {
	file, stage := session.RootForReports(j.file.Path), "the end of the rotation"
	if state := j.file.Bundle.Rotation; state != nil {
		stage = state.Pass.Describe()
	}
	if !j.isInGit(ctx) || j.s.Judged.Commit == "" {
		return fmt.Sprintf("%s has %s, and the daemon reads another file, which is not in git: copy the newer of the two files over the other.", file, stage)
	}
	commit := wording.Command("git", "commit", "-m", "Rotate the secrets of "+j.flags.Cluster+": "+stage, file)
	return fmt.Sprintf("%s is written, and waits for its commit:\n  %s && git push", stage, commit)
}
