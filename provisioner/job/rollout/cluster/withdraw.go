package cluster

import (
	"context"

	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// Withdraw ends a rollout that the inventory no longer asks for.
func (u *Upgrade) Withdraw(ctx context.Context, id string) (rollout.Result, error) {
	runner, err := u.cleanupRunner(ctx)
	if err != nil {
		return rollout.Result{}, err
	}
	return runner.Withdraw(ctx, id)
}

// Uncordon returns the healthy nodes to service that the last rollout has left behind, or with all that any job has.
func (u *Upgrade) Uncordon(ctx context.Context, all bool) (rollout.Result, error) {
	runner, err := u.cleanupRunner(ctx)
	if err != nil {
		return rollout.Result{}, err
	}
	return runner.Uncordon(ctx, all)
}

// cleanupRunner returns a runner without a target. It can compare configs if the request is for them.
func (u *Upgrade) cleanupRunner(ctx context.Context) (*rollout.Runner, error) {
	if u.Software = rollout.SoftwareReboot; u.Request.Config {
		u.Software = rollout.SoftwareConfig
	}
	u.NoBMC = true
	if err := u.Identify(ctx); err != nil {
		return nil, err
	}
	options, err := u.options(ctx)
	if err != nil {
		return nil, err
	}
	return rollout.New(options)
}
