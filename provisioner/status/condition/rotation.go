package condition

import (
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// unfinishedRotation leaves one that is being rolled out to the text of the running job.
func unfinishedRotation(f Facts) []api.Blocker {
	if f.Rotation == nil || f.isBusy() {
		return nil
	}
	b := api.Blocker{Reason: f.Rotation.Pass, Summary: verdict.DescribeRotation(f.Rotation.Pass), Since: f.lastChange(), Step: f.continueRotation()}
	pass := rotation.Pass(f.Rotation.Pass)
	switch {
	case f.Rotation.Done && pass == rotation.Drop:
		b.Summary = "a rotation of its secrets has finished its last pass, but the secrets bundle still has the old secrets"
	case f.Rotation.Done:
		b.Summary = "a rotation of its secrets has finished " + pass.Describe() + ", and waits for the next"
	}
	if f.Inventory.Commit != nil {
		b.Step.Text = "if the command is waiting or has finished, commit and push the secrets bundle; otherwise run it in an up-to-date clone, with the key of that bundle"
	}
	b.Instead = f.offerRevert()
	return []api.Blocker{b}
}

// offerRevert says how to give up a rotation, or returns nil in its last pass, when nodes may have dropped the old secrets.
// The bundle enters that pass before the state does.
func (f Facts) offerRevert() []advice.Step {
	pass := rotation.Pass(f.Rotation.Pass)
	mayHaveMovedOn := pass == rotation.Use && f.Rotation.Done
	if pass == rotation.Drop || mayHaveMovedOn {
		return nil
	}
	return []advice.Step{f.Rotation.ContinueCommand(f.Cluster).With("--revert").Run().If("to take the rotation back")}
}

func (f Facts) continueRotation() advice.Step {
	return f.Rotation.ContinueCommand(f.Cluster).Run()
}

// currentPass returns the pass of a rotation that the newest rollout carries out, or "".
func (f Facts) currentPass() string {
	if r := f.Rotation; r != nil && !r.Done && kinds.Of(f.Rollout.Software).Configures {
		return r.Pass
	}
	return ""
}

// continueRollout returns what continues the newest rollout. That of a rotation also goes on to the following passes.
func (f Facts) continueRollout() advice.Step {
	if other := f.activeJob(); other.ID != "" && other.ID != f.Rollout.ID {
		return f.awaitHealth().Noting("it cannot go on before the running job has ended")
	}
	if f.currentPass() != "" {
		return f.continueRotation()
	}
	if command := f.findContinuation(); command != "" {
		return advice.RunLine(command)
	}
	return f.resume()
}

// rolloutTitle is the title of the newest rollout, with its pass.
func (f Facts) rolloutTitle() string {
	if pass := f.currentPass(); pass != "" {
		return title(f.Rollout) + " for " + rotation.Pass(pass).Describe() + " of a rotation"
	}
	return title(f.Rollout)
}
