package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// A node that is reinstalled boots twice. The first boot has wipeArg, with which Talos resets its
// system disk and reboots at once, whatever its other arguments are (siderolabs/talos#9408). The
// second boot does not have it, and installs the node. The reset of the Talos API is not used,
// because it does not work for a machine whose API is silent or belongs to another cluster.

// wipeArg lets Talos reset its system disk and reboot.
const wipeArg = commandline.WipeName + "=system"

// wipeStep is how far the wipe is since the last power-on. The record of the node has what must
// survive this process: when the node was told to wipe its disk.
type wipeStep int

const (
	wipeIdle    wipeStep = iota
	wipeAsked            // the machine asked for its script, and waits until the record says that it wipes its disk
	wipeAllowed          // the record says so, and the scripts of this boot have wipeArg
	wipeLoaded           // kernel and initramfs were loaded with wipeArg, and there is no event yet
)

// takesArguments reports whether the node boots with our kernel arguments. A virtual medium and a
// signed image have their own.
func takesArguments(n inventory.Node) bool {
	return bootKind(n) != bmc.BootMedia && !n.SecureBoot
}

// wipeForRequest returns the step of the wipe for a request for the node's script. If a wipe is due
// and not stored yet, the machine must ask again (I8).
func (n *node) wipeForRequest(head bool) wipeStep {
	isDue := n.wipes() && n.snapshot().ToldToWipe.IsZero() && takesArguments(n.Node)

	before := n.trace.change(func(seen *requests) {
		if seen.wipe == wipeIdle && isDue && !head {
			seen.wipe = wipeAsked
		}
	})
	if before.wipe != wipeIdle || !isDue {
		return before.wipe
	}

	return wipeAsked
}

// followWipe continues the wipe according to the node's requests. The zero transition means that the
// state and its step stay the same.
func (nb *networkBoot) followWipe(ctx context.Context) (transition, error) {
	n := nb.node

	seen, record := n.trace.observed(), n.snapshot()
	told := !record.ToldToWipe.IsZero()
	switch {
	case seen.wipe == wipeAsked && !told:
		permit, err := nb.permits.preflight(ctx, preflight.Wipe)
		if err != nil {
			return transition{}, err
		}
		return nb.orderWipe(permit)
	case seen.wipe == wipeAsked:
		n.trace.setWipe(wipeAllowed)
	case seen.wipe == wipeLoaded:
		n.trace.setWipe(wipeIdle)
		n.amend(beginStage)
		return transition{State: lifecycle.Booting, Step: step(stageWiping), Message: "wiping its system disk and rebooting"}, nil
	case seen.rearmed || n.manual || !record.ToldToWipe.After(record.LastPowerOn):
	case seen.stage == stageWiping, n.resumed && stages[seen.stage].rank < stages[stageInitramfs].rank: // the previous process may have missed the reboot
		return nb.armAgain(ctx)
	}
	return transition{}, nil
}

// orderWipe returns the transition after which the machine's script wipes its disk.
func (nb *networkBoot) orderWipe(permit preflight.Permit) (transition, error) {
	if err := permit.Covers(preflight.WipeDisk); err != nil {
		return transition{}, err
	}
	nb.node.amend(func(r *store.Node) { r.ToldToWipe = time.Now() })
	return transition{State: lifecycle.Booting, Step: step(stageBinary), Message: "told to wipe its system disk"}, nil
}

// wipeTime is how long a machine gets to start the kernel that it has loaded, and to wipe its disk.
const wipeTime = 2 * time.Minute

// armAgain sets the one-time network boot for the reboot after the wipe, because the first boot has
// used up the earlier one. A machine that must be off for that begins its next attempt. After any
// other refusal, most firmware boots from the network anyway, because the disk is empty.
func (nb *networkBoot) armAgain(ctx context.Context) (transition, error) {
	n := nb.node

	n.trace.change(func(seen *requests) { seen.rearmed = true })
	if err := n.mayAct(ctx); err != nil {
		return transition{}, err
	}
	defer nb.bmc.close(ctx)
	err := nb.permits.permitRearm(ctx)
	if err == nil {
		_, err = nb.bmc.armBoot(ctx, nb.permits.permit)
	}
	// Such a BMC also takes the override while the kernel runs, which may not have started yet.
	inFirmware := func() bool { return errors.Is(err, bmc.ErrMustBeOff) && n.trace.observed().stage == stageWiping }
	for end := time.Now().Add(wipeTime); inFirmware() && time.Now().Before(end); {
		if err = clock.Sleep(ctx, n.env.opts.PollInterval); err == nil && n.trace.observed().stage == stageWiping {
			_, err = nb.bmc.armBoot(ctx, nb.permits.permit)
		}
	}
	if inFirmware() && n.snapshot().Attempts < n.env.budgets().Attempts {
		return transition{State: lifecycle.Pending, Message: "in POST after its wipe, where its BMC does not accept a one-time boot; power cycling"}, nil
	}
	if err != nil && ctx.Err() == nil {
		n.env.opts.Log.Warn("the BMC does not accept the network boot after the wipe, so the firmware must select it",
			"node", n.ID(), "bmc", n.BMC.Address, "error", err)
	}
	return transition{}, ctx.Err()
}

// cameUpConfigured decides about a node that is reinstalled, and runs the installation on
// its disk. If it was told to wipe its disk, it did not, for example because its download failed.
// Then it is wiped in the next attempt, if it has one left (I7).
func (nb *networkBoot) cameUpConfigured() (transition, error) {
	n := nb.node

	const found = "it booted from the network and came up configured: its disk holds an installation"
	record, budget := n.snapshot(), n.env.budgets().Attempts
	refusal := cannotWipe(n.Node)
	n.noteInstallation()
	switch {
	case record.NoWipe:
		return transition{}, held(api.CauseConfigured, "its disk still holds its installation, which runs again and was not wiped")
	case refusal != nil:
		f := failed(api.CauseConfigured, "%s, which was not changed: %w", found, refusal.Err)
		f.Hint = refusal.Hint
		return transition{}, f
	case record.ToldToWipe.IsZero():
		return transition{}, failed(api.CauseConfigured, found)
	}
	n.amend(func(r *store.Node) { r.ToldToWipe = time.Time{} })
	if record.Attempts >= budget {
		return transition{}, failed(api.CauseConfigured, "%s. It was told to wipe it, and did not, in %d attempts", found, record.Attempts)
	}
	return transition{
		State: lifecycle.Pending, Message: fmt.Sprintf("attempt %d of %d: it came up configured, so its disk was not wiped; retrying", record.Attempts, budget),
	}, nil
}

// missedWipe reports whether a node that was told to wipe its disk runs its old installation again. Its firmware falls back
// to the disk if the boot server goes away before the kernel is loaded.
func (nb *networkBoot) missedWipe(ctx context.Context, host string) bool {
	n := nb.node

	if !n.reinstall || n.snapshot().ToldToWipe.IsZero() {
		return false
	}
	return n.isFormer(n.admin.Inspect(ctx, host))
}

// diskNote says what is on the node's disk, for errors before the installation.
func (n *node) diskNote() string {
	if n.snapshot().ToldToWipe.IsZero() {
		return "nothing was written"
	}
	return "its disk was wiped, and nothing was installed on it since"
}

// cannotWipe returns a failure if a node cannot be wiped by a kernel argument, or nil. Signed
// images and virtual media take no arguments. An image that contains wipeArg would wipe the disk at
// every boot, also at boots of the installed system.
func cannotWipe(n inventory.Node) *Failure {
	var why string
	switch {
	case n.Schematic != nil && slices.ContainsFunc(n.Schematic.Customization.ExtraKernelArgs, commandline.IsWipe):
		why = "the extraKernelArgs of its schematic would wipe it at every boot: remove " + wipeArg
	case n.SecureBoot:
		why = "the signed image of secureBoot ignores " + wipeArg + ", which is needed to wipe it"
	case !takesArguments(n):
		why = "the image of bmc.boot: virtual-media does not accept " + wipeArg + ", which is needed to wipe it"
	default:
		return nil
	}
	f := &Failure{Cause: api.CauseArguments, Err: errors.New("it runs a configured Talos, and " + why), Hold: true}
	if takesArguments(n) {
		f.Hint = "fix the schematic in the inventory and retry"
		return f
	}
	reset := wording.InlineCommand("talosctl", "reset", "--nodes", cmp.Or(n.IP, n.Name), "--graceful", "--reboot=false")
	f.Hint = "wipe its disk with " + reset + " and its cluster's talosconfig, then retry"
	return f
}

// BegunReinstalls returns the nodes, as cluster/name, that an unfinished run was told to reinstall
// and began to power cycle. A run that continues must name them too. The permissions of a backup have
// ended: a restore marks their machines as ones that may be in use (I15).
func (c *Controller) BegunReinstalls(run store.Run) (map[string]bool, error) {
	records, err := c.env.opts.Store.Nodes("") // after a rename of its cluster, they have the former name
	begun := map[string]bool{}
	for _, r := range records {
		if r.Run == run.ID && r.Reinstall && !r.MayBeInUse && touched(r) {
			begun[recordID(r)] = true
		}
	}
	return begun, err
}

// endStale ends the machine's stale etcd data once a record shows it wiped. That comes before the record is stored, because
// a run that continues may not see it in maintenance mode again (I8).
func (n *node) endStale(r store.Node) error {
	emptied := lifecycle.State(r.State).Rank() >= lifecycle.Maintenance.Rank() && (n.foundEmpty || !r.ToldToWipe.IsZero())
	if n.machine.Stale == nil || !emptied || observation.KeepsEtcdData(n.volumes) {
		return nil
	}
	if err := n.machine.EndStale(n.env.opts.Store); err != nil {
		return err
	}
	n.machine.Stale = nil
	return nil
}
