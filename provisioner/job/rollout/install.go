package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	// maxLines and maxLineBytes limit what is stored of the installer's output.
	maxLines     = 30
	maxLineBytes = 400
	// attempts is how often an order is given to a node that does not accept it.
	attempts = 3
)

// install lets the node write its new boot assets, unless it has done so. With the legacy API, the node then reboots by itself.
func install(ctx context.Context, n *node) (transition, error) {
	if err := n.requireStillLost(ctx); err != nil {
		return transition{}, err
	}
	if n.needsNetBoot() {
		if free, err := n.isFreeToNetBoot(ctx); err != nil {
			return transition{}, err
		} else if free {
			return netBoot(ctx, n)
		}
	}
	return n.runInstaller(ctx)
}

// runInstaller repeats the order while its outcome is unknown or another installer runs. Each order checks the node first.
func (n *node) runInstaller(ctx context.Context) (transition, error) {
	deadline := time.Now().Add(n.r.o.Timeouts.Install)
	for failed, waiting := 0, false; ; {
		before, err := n.awaitBootID(ctx)
		switch {
		case err != nil:
			return transition{}, err
		case n.hasBootedInstallation(before):
			return transition{State: lifecycle.Verifying, Message: "already rebooted"}, nil
		case n.record.wasReinstalled(before):
			return transition{State: lifecycle.Verifying, Message: "it was reinstalled with " + before.Version}, nil
		}
		if n.record.API == talos.Legacy {
			if err := n.readyToGoDown(ctx); err != nil {
				return transition{}, err
			}
		}
		if objection := n.objection(ctx); objection != nil {
			return n.stopFor(ctx, objection)
		}
		if !waiting || booted(n.record, before) {
			if err := n.enterInstalling(ctx, before.BootID); err != nil {
				return transition{}, err
			}
		}
		next, err := n.installOnce(ctx)
		busy := errors.Is(err, talos.ErrUpgradeInProgress)
		if !busy {
			failed++
		}
		switch {
		case err == nil, errors.As(err, new(*failure)), lifecycle.IsStoreError(err), ctx.Err() != nil:
			return next, err
		case errors.Is(err, errNetBootFirst):
			return netBoot(ctx, n)
		case failed >= attempts || time.Now().After(deadline):
			return transition{}, n.failureWithLines(VerdictUnanswered, err)
		}
		if err := n.pauseInstall(ctx, busy && !waiting, deadline); err != nil {
			return transition{}, err
		}
		waiting = busy
	}
}

// enterInstalling stores the step, and finds out what the node was ordered to install in this boot.
func (n *node) enterInstalling(ctx context.Context, bootID string) error {
	notes, err := n.r.installOrders(ctx)
	if err != nil {
		return err
	}
	ordered, message := orderedIn(bootID, notes.find(n.record.Host, bootID), n.record), "installing "+n.record.Image
	if ordered != "" {
		message = "checking whether it has installed " + ordered
	}
	// The note comes first, or the step alone would pass for an order.
	if err := n.noteOrder(ctx, bootID, ordered); err != nil {
		return err
	}
	return n.enterStep(ctx, stepInstalling, message, func(r *Record) { r.BootID = bootID })
}

// pauseInstall waits before the next attempt. If the node has just turned out to be busy, an event says so.
func (n *node) pauseInstall(ctx context.Context, busy bool, deadline time.Time) error {
	if busy {
		if err := n.enterStep(ctx, stepInstalling, "waiting for the installer that runs on it"+until(deadline), nil); err != nil {
			return err
		}
	}
	return clock.Sleep(ctx, n.r.o.Timeouts.Poll)
}

// hasBootedInstallation reports whether a node has rebooted since an order to install, and so needs no second one.
func (n *node) hasBootedInstallation(seen talos.Running) bool {
	return n.installing() && booted(n.record, seen) && (n.record.API == talos.Legacy || sameVersion(seen.Version, n.record.Target))
}

// wasReinstalled reports whether a node has got the Talos of its turn by a new installation.
func (r Record) wasReinstalled(seen talos.Running) bool {
	isNew := r.Installation != "" && seen.SystemVolume != "" && seen.SystemVolume != r.Installation
	return isNew && r.runsTarget(seen)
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

// installOnce gives the order at most once. After an error that is not a Failure, the node may or may not have accepted
// the order.
func (n *node) installOnce(run context.Context) (transition, error) {
	ctx, cancel := context.WithTimeout(run, n.r.o.Timeouts.Install)
	defer cancel()
	n.record.Lines = nil
	order := installOrder{n: n}
	legacy := n.record.API == talos.Legacy
	request := talos.UpgradeRequest{
		Image: n.record.Image, API: n.record.API, Line: n.keepLine, Timeout: n.r.o.Timeouts.Install,
		Check: func(seen talos.Running, d talos.Details) error { return order.check(ctx, seen, d) },
	}
	request.Stage = legacy && n.record.Staged
	if legacy {
		request.Mode = n.chooseRebootMode()
	}
	err := n.r.o.Talos.Upgrade(ctx, n.record.Host, request)
	if errors.Is(err, errNoOrderNeeded) {
		return order.instead, nil
	}
	if err := order.settle(ctx, err); err != nil {
		return transition{}, err
	}
	for _, r := range refusals {
		if errors.Is(err, r.err) {
			return transition{}, n.failureWithLines(r.verdict, err)
		}
	}
	switch {
	case errors.As(err, new(*failure)):
		return transition{}, err
	case errors.Is(err, talos.ErrNotSupported) && !legacy:
		return transition{State: lifecycle.Drained, Message: "it does not support the lifecycle API", Change: func(r *Record) { r.API = talos.Legacy }}, nil
	case legacy && countsAsOrdered(run, err):
		return legacyOrdered(), nil
	case err != nil:
		return transition{}, fmt.Errorf("install %s on %s: %w", n.record.Image, n.record.Host, err)
	}
	return transition{State: lifecycle.Upgrading, Message: "the new boot assets are written"}, nil
}

// legacyOrdered follows an order of the legacy API. Only its reboot shows whether the node has accepted it.
func legacyOrdered() transition {
	return transition{State: lifecycle.Rebooting, Step: stepOrdered, Message: "installing; the node reboots automatically", Change: func(r *Record) { r.Lines = nil }}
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
func (n *node) failureWithLines(verdict Verdict, err error) *failure {
	lines := n.record.Lines
	if len(lines) > 0 && !strings.Contains(err.Error(), lines[len(lines)-1]) {
		err = fmt.Errorf("%w: %s", err, strings.Join(lines[max(0, len(lines)-3):], " | "))
	}
	f := &failure{verdict: verdict, err: err}
	if strings.Contains(strings.Join(lines, " "), syscall.ENOSPC.Error()) {
		f.hint = adviseOnFullBootPartition
	}
	return f
}

// adviseOnFullBootPartition names the only job that changes the size of that partition (siderolabs/talos#12551).
// The rollout has drained the node, and allows no other drain while it is unfinished.
func adviseOnFullBootPartition(s advice.Subject) string {
	reinstall := advice.Install.Of(s.Cluster, s.Node).With("--reinstall", s.Node, "--no-drain")
	return "its boot partition has no room for two images: choose a schematic with fewer extensions; or, when the inventory has the new version, wipe and reinstall it with " +
		reinstall.Inline() + ", and then run " + finding.ResumeHint.For(s)
}
