package install

import (
	"context"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// bootStage is how far a node has booted since it was powered on. Its own requests show that (I4).
type bootStage string

const (
	stageNone      bootStage = ""
	stageDHCP      bootStage = "dhcp"
	stageBinary    bootStage = "ipxe"
	stageScript    bootStage = "script"
	stageUKI       bootStage = "uki"
	stageKernel    bootStage = "kernel"
	stageInitramfs bootStage = "initramfs"
	stageImage     bootStage = "image"
	// stageWiping is a boot that only wipes the disk. Every later request belongs to the next boot.
	stageWiping bootStage = "wiping"
	// stageLeaving and stageOwnDisk follow a network boot that may have found an installation. Only the record has them.
	stageLeaving bootStage = "leaving-network"
	stageOwnDisk bootStage = "own-disk"
)

// stages orders the boot stages by rank. It has the message for a node that reached the stage, and
// the cause for a node that got no further.
var stages = map[bootStage]struct {
	rank    int
	message string
	stuck   api.Cause
}{
	stageNone:      {0, "", api.CauseNoDHCP},
	stageDHCP:      {1, "its firmware got an address", api.CauseNoScript},
	stageBinary:    {2, "iPXE was loaded", api.CauseNoScript},
	stageScript:    {3, "its install script was served", api.CauseImageNotFinished},
	stageUKI:       {3, "its firmware requested the signed image", api.CauseImageNotFinished},
	stageKernel:    {4, "the kernel was downloaded", api.CauseImageNotFinished},
	stageInitramfs: {5, "kernel and initramfs were downloaded", api.CauseKernelNeverCameUp},
	stageImage:     {5, "its image was downloaded", api.CauseMedium},
	stageWiping:    {0, "it was told to wipe its system disk and reboot", api.CauseKernelNeverCameUp},
	stageLeaving:   {6, "its kernel was loaded", api.CauseKernelNeverCameUp},
	stageOwnDisk:   {6, "its kernel was loaded", api.CauseKernelNeverCameUp},
}

// networkBoot is the phase from the power-on until Talos is confirmed in maintenance mode.
type networkBoot struct {
	node    *node
	bmc     *bmcSession
	permits *permits
	disks   *diskPreparation
	outlet  *switched

	// obstacle says why the Talos that has answered the last probe was not confirmed.
	obstacle     string
	silence      silence
	otherAddress otherAddress
	// refusesSince is zero unless the node refuses connections to the Talos API.
	refusesSince time.Time
}

// awaitMaintenance is the work of PowerCycled and Booting. It follows the node's requests and
// polls its Talos API, until this confirms the node (I5) or the boot timeout is over.
func (nb *networkBoot) awaitMaintenance(ctx context.Context) (transition, error) {
	check := time.NewTimer(time.Until(nb.nextSilenceCheck()))
	defer check.Stop()
	poll := time.NewTicker(nb.node.pace())
	defer poll.Stop()
	for {
		if next, err := nb.followWipe(ctx); err != nil || next.State != "" {
			return next, err
		}
		for _, follow := range []func() transition{nb.followBoot, nb.followConfig, nb.followProgress, nb.followProblem, nb.followHalt} {
			if next := follow(); next.State != "" {
				return next, nil
			}
		}
		nb.readOverrideEarly(ctx)
		select {
		case <-ctx.Done():
			return transition{}, ctx.Err()
		case <-nb.node.trace.notify:
		case <-check.C:
			if next, err := nb.checkSilence(ctx); err != nil || next.State != "" {
				return next, err
			}
			check.Reset(time.Until(nb.nextSilenceCheck()))
		case <-poll.C:
			if next, err := nb.probe(ctx); err != nil || next.State != "" {
				return next, err
			}
		}
	}
}

// looksOften is how many times a node is asked in one PollInterval when its kernel can be up.
const looksOften = 4

// pace is how often the Talos API of the node is asked in its present boot stage. Its own requests
// tell when the API can soon be up. Before that, polling only finds nodes whose requests no
// controller heard (I8).
func (n *node) pace() time.Duration {
	const seldom = 5
	poll := n.env.opts.PollInterval
	switch {
	case stages[n.trace.observed().stage].rank >= stages[stageInitramfs].rank:
		return poll / looksOften
	case bootKind(n.Node) == bmc.BootMedia: // the BMC reads the image, so the node sends no requests
		return poll
	}
	return seldom * poll
}

// followBoot returns a transition if the node has reached a later boot stage than its record says.
func (nb *networkBoot) followBoot() transition {
	n := nb.node

	seen, record := n.trace.observed(), n.snapshot()
	recorded := stageNone
	if lifecycle.State(record.State) == lifecycle.Booting {
		recorded = bootStage(record.Step)
	}
	if stages[seen.stage].rank <= stages[recorded].rank {
		return transition{}
	}
	n.amend(n.noteSource)
	n.amend(beginStage)
	message := stages[seen.stage].message
	if recorded == stageWiping {
		message = "rebooted after its wipe, booting again to install: " + message
	}
	return transition{State: lifecycle.Booting, Step: step(seen.stage), Message: message}
}
