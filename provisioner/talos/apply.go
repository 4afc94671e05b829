package talos

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// applyTimeout limits the call. Talos validates the config, and versions before 1.13 also wait
// until their start-up accepts it.
const applyTimeout = 30 * time.Second

// Applied is the answer of a node that accepted a machine config.
type Applied struct {
	// Warnings come from the validator, without values of the config that may be secret (I9).
	Warnings []string
	// Details say how the node continues, also without such values.
	Details string
}

// refusedError means that the node's validator refused a machine config. It is an ErrConfigRefused.
type refusedError struct {
	Host string
	// Reason is the validator's message without the config's values (I9).
	Reason string
}

// Error names the node and the reason.
func (e *refusedError) Error() string {
	return fmt.Sprintf("%s: %v; fix it: %s", e.Host, ErrConfigRefused, e.Reason)
}

// Is makes the error match ErrConfigRefused.
func (e *refusedError) Is(target error) bool { return target == ErrConfigRefused }

// Apply sends a machine config to a node in maintenance mode. With dryRun, the node only validates
// it. The mode is always AUTO, because this is the only one that every version accepts
// (siderolabs/talos#13785).
//
// Before that, it reads the identity of the node over the same connection, and calls confirm, which
// must not be nil. If confirm returns an error, nothing is sent, and the result is an
// ErrNotConfirmed that wraps it. Therefore the config, which contains secrets, never reaches a
// machine that has taken the address in the meantime (I5).
//
// Other errors are an ErrConfigRefused (a *refusedError), ErrApplyInProgress, ErrNotInMaintenance
// and ErrOutcomeUnknown, or say that the node was not reached.
func (p Prober) Apply(ctx context.Context, host string, config []byte, dryRun bool, confirm func(Observation) error) (Applied, error) {
	if confirm == nil {
		return Applied{}, fmt.Errorf("applying a machine config to %s: no identity to verify the machine against: %w", host, ErrNotConfirmed)
	}
	if len(config) == 0 {
		return Applied{}, &refusedError{Host: host, Reason: "it is empty"}
	}
	look, cancel := context.WithTimeout(ctx, p.timeout())
	defer cancel()
	o, session, err := p.openMaintenance(look, host, "applying a machine config")
	if err != nil {
		return Applied{}, err
	}
	defer session.Close()
	if err := confirm(o); err != nil {
		return Applied{}, fmt.Errorf("%w: %w", ErrNotConfirmed, err)
	}
	ctx, cancel = context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	return apply(ctx, session, host, config, dryRun)
}

func apply(ctx context.Context, c *session, host string, config []byte, dryRun bool) (Applied, error) {
	hide := newRedactor(config)
	answer, err := c.ApplyConfiguration(ctx, &machine.ApplyConfigurationRequest{
		Data: config, Mode: machine.ApplyConfigurationRequest_AUTO, DryRun: dryRun,
	})
	if err != nil {
		return Applied{}, applyError(ctx, host, dryRun, hide, err)
	}
	var applied Applied
	for _, message := range answer.GetMessages() {
		for _, warning := range message.GetWarnings() {
			applied.Warnings = append(applied.Warnings, hide.clean(warning))
		}
		applied.Details = hide.clean(beforeDiff(message.GetModeDetails()))
	}
	return applied, nil
}

// beforeDiff removes the comparison of the old and the new config from the end of a dry run's answer.
func beforeDiff(details string) string {
	details, _, _ = strings.Cut(details, "Config diff:")
	details, _, _ = strings.Cut(details, "\n--- ")
	return strings.TrimSpace(details)
}

// applyError distinguishes the refusals. It never wraps the gRPC error, because its text is the
// node's and may contain secrets (I9).
func applyError(ctx context.Context, host string, dryRun bool, hide *redactor, err error) error {
	s := status.Convert(err)
	reason := hide.clean(s.Message())
	switch code := s.Code(); {
	case code == codes.FailedPrecondition && strings.Contains(reason, "already in progress"):
		return fmt.Errorf("%s: %w; wait for it", host, ErrApplyInProgress)
	case code == codes.InvalidArgument, code == codes.Unknown:
		// Before 1.13, errors of the decoder have no special code.
		return &refusedError{Host: host, Reason: reason}
	case code == codes.PermissionDenied:
		return fmt.Errorf("%s lets only an administrator change its config (%s): %w", host, reason, ErrNotInMaintenance)
	case code == codes.Unimplemented:
		return fmt.Errorf("%s does not accept a machine config this way (%s): %w", host, reason, ErrNotSupported)
	case lost[code] && !dryRun:
		if cause := context.Cause(ctx); cause != nil {
			return fmt.Errorf("sending %s its machine config: %w: %w; check whether it is still in maintenance mode", host, ErrOutcomeUnknown, cause)
		}
		return fmt.Errorf("sending %s its machine config: %w (%s); check whether it is still in maintenance mode", host, ErrOutcomeUnknown, reason)
	default:
		return fmt.Errorf("validating the machine config on %s: %s (%s); retry", host, reason, code)
	}
}
