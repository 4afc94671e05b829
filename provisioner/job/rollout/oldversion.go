package rollout

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file finds out why a node runs its old Talos after an upgrade.

// followLegacyUpgrade waits in the background for the failure of an upgrade that the node carries out by itself. note
// stores it once it is known, because the node forgets it in its reboot.
func (n *node) followLegacyUpgrade(ctx context.Context) (note func() error, stop func()) {
	following, cancel := context.WithCancel(ctx)
	failed := make(chan []string, 1)
	var work sync.WaitGroup
	if host := n.record.Host; n.record.API == talos.Legacy {
		work.Go(func() {
			if lines, err := n.r.o.Talos.AwaitUpgradeFailure(following, host); err == nil {
				failed <- lines
			}
		})
	}
	note = func() error {
		select {
		case lines := <-failed:
			message := "its upgrade has failed, and it reboots into its old version: " + strings.Join(lines, " | ")
			return n.enterStep(ctx, step(n.record.Step), message, func(r *Record) { r.Lines = lines })
		default:
			return nil
		}
	}
	return note, func() {
		cancel()
		work.Wait()
	}
}

var stagedRetryHint = advice.Format("%s stages the upgrade, so that Talos installs it early in its next boot, when no file is open", finding.ResumeHint)

// explainOldImage returns the failure of a node that has rebooted, and does not run the new image.
func (n *node) explainOldImage(ctx context.Context, result Verdict, seen talos.Running) error {
	suspect, err := n.findSuspectDefault(ctx, seen)
	if err != nil {
		return err
	}

	r := n.record
	f := &failure{verdict: result, err: errors.New(describe(r, result, seen))}
	switch entry := verdict.UnbootedEntry(seen); {
	case r.API == talos.Legacy && len(r.Lines) > 0:
		f = n.failureWithLines(VerdictInstaller, fmt.Errorf("Talos has rebooted into %s, because its upgrade failed", seen.Version))
		if f.hint == nil {
			f.hint = stagedRetryHint
		}
	case entry != "":
		f.err = fmt.Errorf("%w; its next boot starts %s again", f.err, entry)
		f.hint = advice.Format("%s; then revert the version, or try it again with %s", finding.DiscardHint, finding.ResumeHint)
	case suspect != "":
		f.err = fmt.Errorf("%w; it has not come back by itself, so its next boot may start %s again", f.err, r.Target)
		f.hint = advice.Format("%s; then revert the version, or try it again with %s", verdict.RollbackHint, finding.ResumeHint)
	case r.API == talos.Legacy && result == VerdictRolledBack:
		f.hint = advice.Format("either the upgrade failed before the reboot, or the new version failed to boot: the machine's console shows which; %s", stagedRetryHint)
	}
	return f
}
