package talos

import (
	"context"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Configs returns the machine config that a node runs, and the one that it would boot with. They differ
// while a config is tried or staged. stored is nil before Talos 1.10. Both are SECRET (I9).
//
// It only reads. A dry run would stop the timer of a config that somebody tries.
func (a Admin) Configs(ctx context.Context, host string) (active, stored []byte, err error) {
	type configs struct{ active, stored []byte }
	both, err := askOnce(ctx, a, host, "configs", func(ctx context.Context, c *session) (both configs, err error) {
		if both.active, err = readConfig(ctx, c); err != nil {
			return both, callError(ctx, "reading the machine config", host, err)
		}
		if both.stored, err = readConfigByID(ctx, c, config.PersistentID); err != nil && !state.IsNotFoundError(err) {
			return both, callError(ctx, "reading the stored machine config", host, err)
		}
		return both, nil
	})
	return both.active, both.stored, err
}

// ApplyMode is how a running node takes a machine config. None of them reboots it.
type ApplyMode string

// The modes.
const (
	// ApplyTry makes the config active. The node goes back to the previous one after a timeout.
	ApplyTry ApplyMode = "try"
	// ApplyNow makes the config active and stores it.
	ApplyNow ApplyMode = "no-reboot"
	// ApplyStaged stores the config for the next boot.
	ApplyStaged ApplyMode = "staged"
)

var applyModes = map[ApplyMode]machine.ApplyConfigurationRequest_Mode{
	ApplyTry: machine.ApplyConfigurationRequest_TRY, ApplyNow: machine.ApplyConfigurationRequest_NO_REBOOT,
	ApplyStaged: machine.ApplyConfigurationRequest_STAGED,
}

// Reconfigure sends a whole machine config to a running node. undoAfter is for ApplyTry.
//
// The error can be an ErrConfigRefused (a *refusedError), ErrApplyInProgress or ErrOutcomeUnknown.
func (a Admin) Reconfigure(ctx context.Context, host string, data []byte, mode ApplyMode, undoAfter time.Duration) error {
	request := &machine.ApplyConfigurationRequest{Data: data, Mode: machine.ApplyConfigurationRequest_NO_REBOOT}
	if known, ok := applyModes[mode]; ok { // the zero mode of Talos reboots
		request.Mode = known
	}
	if mode == ApplyTry {
		request.TryModeTimeout = durationpb.New(undoAfter)
	}
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		if _, err := c.ApplyConfiguration(ctx, request); err != nil {
			return applyError(ctx, host, false, newRedactor(data), withoutDiff(err))
		}
		return nil
	})
}

// withoutDiff cuts off the difference that Talos adds to a refusal up to 1.13. It has values of the
// running config, which the redactor of the new one does not know (I9).
func withoutDiff(err error) error {
	s := status.Convert(err)
	message, _, _ := strings.Cut(s.Message(), "diff:")
	return status.Error(s.Code(), strings.TrimSpace(message))
}
