package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	// maxLines and maxLineBytes limit what is stored of the installer's output.
	maxLines     = 30
	maxLineBytes = 400
	// attempts is how often an order is given to a node that does not accept it.
	attempts = 3
)

// install lets the node write its new boot assets. With the legacy API, the node then reboots by itself.
func install(ctx context.Context, n *node) (transition, error) {
	if n.r.o.NetBoot != nil && !n.record.NetBooted {
		return netBoot(ctx, n)
	}
	deadline := time.Now().Add(n.r.o.Timeouts.Install)
	for attempt := 1; ; attempt++ {
		before, err := n.awaitBootID(ctx)
		switch {
		case err != nil:
			return transition{}, err
		case n.installing() && booted(n.record, before) && (n.record.API == Legacy || sameVersion(before.Version, n.record.Target)):
			return transition{State: Verifying, Message: "already rebooted"}, nil
		}
		if n.record.API == Legacy {
			if err := n.readyToGoDown(ctx); err != nil {
				return transition{}, err
			}
		}
		if objection := n.objection(ctx); objection != nil {
			return n.stopFor(ctx, objection)
		}
		err = n.enterStep(ctx, stepInstalling, "installing "+n.record.Image, func(r *Record) { r.BootID = before.BootID })
		if err != nil {
			return transition{}, err
		}
		next, err := n.installOnce(ctx)
		if err == nil || errors.As(err, new(*failure)) || ctx.Err() != nil {
			return next, err
		}
		if attempt >= attempts && !errors.Is(err, talos.ErrUpgradeInProgress) || time.Now().After(deadline) {
			return transition{}, n.failureWithLines(VerdictUnanswered, err)
		}
		if err := clock.Sleep(ctx, n.r.o.Timeouts.Poll); err != nil {
			return transition{}, err
		}
	}
}

// installing says whether the order to install was given, or may have been given.
func (n *node) installing() bool { return n.record.Step == string(stepInstalling) }

// awaitBootID waits until the node reports its boot ID. Without it, a reboot could not be recognised.
func (n *node) awaitBootID(ctx context.Context) (talos.Running, error) {
	hasBootID := func(_ Record, seen talos.Running) bool { return seen.Reached && seen.BootID != "" }
	verdict, seen, err := n.watch(ctx, n.r.o.Timeouts.Gate, hasBootID)
	switch {
	case err != nil:
		return seen, err
	case verdict == VerdictMaintenance || verdict == VerdictOtherMachine:
		return seen, Failure(verdict, "%s", describe(n.record, verdict, seen))
	case !hasBootID(n.record, seen):
		return seen, Failure(VerdictUnanswered, "%s does not report its boot ID: %w", n.record.Host, seen.Err)
	}
	return seen, nil
}

// refusals are errors after which the node still runs the old version. A second call would return the same error.
var refusals = []struct {
	err     error
	verdict Verdict
}{
	{talos.ErrInstallerFailed, VerdictInstaller},
	{talos.ErrImageNotFound, VerdictInstaller},
	{talos.ErrNotInstalled, VerdictInstaller},
	{talos.ErrNotAuthorized, VerdictInstaller},
	{talos.ErrInMaintenance, VerdictMaintenance},
	{talos.ErrNotConfirmed, VerdictOtherMachine},
	{talos.ErrEtcdRefuses, VerdictUnfit},
}

// installOnce gives the order once. After an error that is not a Failure, the node may or may not have accepted
// the order.
func (n *node) installOnce(ctx context.Context) (transition, error) {
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Install)
	defer cancel()
	n.record.Lines = nil
	legacy := n.record.API == Legacy
	request := talos.UpgradeRequest{Image: n.record.Image, API: n.record.API, Line: n.keepLine, Timeout: n.r.o.Timeouts.Install}
	if legacy && n.r.o.PowerCycle {
		request.Mode = talos.RebootPowercycle
	}
	err := n.r.o.Talos.Upgrade(ctx, n.record.Host, request)
	for _, r := range refusals {
		if errors.Is(err, r.err) {
			return transition{}, n.failureWithLines(r.verdict, err)
		}
	}
	switch {
	case errors.Is(err, talos.ErrNotSupported) && !legacy:
		return transition{State: Drained, Message: "it does not support the lifecycle API", Change: func(r *Record) { r.API = Legacy }}, nil
	case legacy && (err == nil || errors.Is(err, talos.ErrOutcomeUnknown) || errors.Is(err, talos.ErrUpgradeInProgress)):
		// Only its reboot shows whether it accepted the order.
		return transition{State: Rebooting, Step: stepOrdered, Message: "installing; the node reboots automatically"}, nil
	case err != nil:
		return transition{}, fmt.Errorf("install %s on %s: %w", n.record.Image, n.record.Host, err)
	}
	return transition{State: Upgrading, Message: "the new boot assets are written"}, nil
}

// keepLine stores the last lines of the installer. Often only they say what is wrong (home-operations/tuppr#460).
func (n *node) keepLine(line string) {
	line = strings.TrimSpace(line)
	if line == "" {
		return
	}
	n.r.o.Line(n.record.Node, line)
	line = strings.ToValidUTF8(line[:min(len(line), maxLineBytes)], "")
	// Copies of the record share the old slice, so it must not be changed.
	lines := slices.Concat(n.record.Lines, []string{line})
	n.record.Lines = lines[max(0, len(lines)-maxLines):]
}

// failureWithLines adds the last lines of the installer to an error.
func (n *node) failureWithLines(verdict Verdict, err error) error {
	lines := n.record.Lines
	if len(lines) > 0 && !strings.Contains(err.Error(), lines[len(lines)-1]) {
		err = fmt.Errorf("%w: %s", err, strings.Join(lines[max(0, len(lines)-3):], " | "))
	}
	return Failure(verdict, "%w", err)
}
