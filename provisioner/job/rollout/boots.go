package rollout

import (
	"context"

	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file keeps the record of each node's last boot, which a recovery and the next installer go by.

func (n *node) findBoot(ctx context.Context) (record.LastBoot, error) {
	boot, err := n.r.o.Store.FindBoot(ctx, n.record.Node)
	if err != nil {
		return boot, &lifecycle.StoreError{Err: err}
	}

	return boot, nil
}

func (n *node) changeBoot(ctx context.Context, change func(*record.LastBoot)) error {
	boot, err := n.findBoot(ctx)
	if err != nil {
		return err
	}

	change(&boot)

	if err := n.r.o.Store.NoteBoot(context.WithoutCancel(ctx), n.record.Node, boot); err != nil {
		return &lifecycle.StoreError{Err: err}
	}

	return nil
}

// noteBootBeforeUpgrade stores the schematic that a recovery would need. Only a node that still runs its former boot knows it.
func (n *node) noteBootBeforeUpgrade(ctx context.Context, seen talos.Running, d talos.Details) error {
	if n.record.NetBooted || !sameVersion(seen.Version, n.record.From) {
		return nil
	}

	return n.changeBoot(ctx, func(last *record.LastBoot) {
		now := followBoot(*last, machines.DescribeBoot(seen, d.Schematic))
		now.ByFirmware = now.ID == last.ID && last.ByFirmware
		now.FailedImage = last.FindSuspectDefault(seen.Version)
		*last = now
	})
}

// noteOwnReboot stores a boot that the node has reached by itself, after this process has ordered it. So it runs its default.
func (n *node) noteOwnReboot(ctx context.Context, seen talos.Running) error {
	if !n.hasOrderedReboot {
		return nil
	}

	n.hasOrderedReboot = false

	return n.changeBoot(ctx, func(last *record.LastBoot) {
		isUnconfirmed := n.record.Image != "" && !sameVersion(seen.Version, n.record.From)
		if isUnconfirmed { // a recovery may still need the last one
			return
		}

		*last = followBoot(*last, machines.DescribeBoot(seen, nil))
		last.ByFirmware = n.chooseRebootMode() == talos.RebootPowercycle
	})
}

// noteUpgradedBoot stores the boot of an upgrade that has ended well.
func (n *node) noteUpgradedBoot(ctx context.Context, seen talos.Running) error {
	if n.record.Image == "" {
		return nil
	}

	return n.changeBoot(ctx, func(last *record.LastBoot) {
		*last = followBoot(*last, machines.DescribeBoot(seen, nil))
		last.ByFirmware = n.chooseRebootMode() == talos.RebootPowercycle
	})
}

// followBoot keeps what is known of a schematic that has not changed.
func followBoot(last, now record.LastBoot) record.LastBoot {
	isUnread := len(now.Contents.KernelArgs)+len(now.Contents.Extensions) == 0
	if isUnread && now.Schematic == last.Schematic {
		now.Contents = last.Contents
	}

	return now
}

// noteLoss stores that the default boot entry of the node may be an upgrade that does not work.
func (n *node) noteLoss(ctx context.Context, result Verdict) error {
	isLost := result == VerdictGone || result == VerdictMaintenance
	if !isLost || n.record.Fallback == "" || n.record.Recovers {
		return nil
	}

	return n.changeBoot(ctx, func(last *record.LastBoot) {
		last.Version = n.record.Fallback
		last.FailedImage = n.record.Image
	})
}

// chooseRebootMode ends a network boot through the firmware, because kexec would hide a disk that it cannot boot (I28).
func (n *node) chooseRebootMode() talos.RebootMode {
	if n.r.o.PowerCycle || n.record.NetBooted {
		return talos.RebootPowercycle
	}

	return talos.RebootDefault
}

// findSuspectDefault returns the failed upgrade that a node may boot next, unless its boot loader shows its default.
func (n *node) findSuspectDefault(ctx context.Context, seen talos.Running) (image string, err error) {
	boot, err := n.findBoot(ctx)

	return verdict.FindSuspectDefault(boot, seen), err
}
