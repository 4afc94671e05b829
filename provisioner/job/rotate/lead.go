package rotate

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// Driver is the operator's side of a rotation, because only their checkout can store a stage.
type Driver interface {
	// BeginPass is called once for each pass.
	BeginPass(state *rotation.State)
	// RunRollout plans the stored pass, and rolls it out unless every member has finished it.
	RunRollout(ctx context.Context) (Progress, error)
	// StoreStage replaces the stored bundle.
	StoreStage(ctx context.Context, next *rotation.Bundle) error
}

// Progress is what the plan of a rollout has shown.
type Progress struct {
	// Done means that every member has finished the pass.
	Done bool
	// StalePods may hold the old secrets, and the operator has not accepted that.
	StalePods []string
}

// PausedError stops a rotation that restarts no pods before it drops the secrets that they may hold.
type PausedError struct{ StalePods []string }

func (e *PausedError) Error() string {
	return "these pods may still hold the old secrets: " + strings.Join(e.StalePods, ", ")
}

// ErrDiffering means that the rollouts of a pass do not end it.
var ErrDiffering = errors.New("the nodes keep differing from the pass")

// maxRollouts limits the rollouts of one pass. It takes more than one if an earlier one must be ended, or the daemon has begun its own.
const maxRollouts = 5

// RunPasses runs the passes that are left of the rotation in a stored bundle.
func RunPasses(ctx context.Context, stored *rotation.Bundle, d Driver) error {
	for stored.Rotation != nil {
		state := stored.Rotation
		d.BeginPass(state)
		progress, err := finishPass(ctx, d)
		if err != nil {
			return err
		}
		if state.Pass == rotation.Use && state.KeepPods && len(progress.StalePods) > 0 {
			return &PausedError{progress.StalePods}
		}
		stored = stored.Next(time.Now())
		if err := d.StoreStage(ctx, stored); err != nil {
			return err
		}
	}
	return nil
}

func finishPass(ctx context.Context, d Driver) (Progress, error) {
	for range maxRollouts {
		if progress, err := d.RunRollout(ctx); err != nil || progress.Done {
			return progress, err
		}
	}
	return Progress{}, ErrDiffering
}
