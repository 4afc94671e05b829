package install

import (
	"context"
	"net/netip"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/store"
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
)

// stages orders the boot stages by rank. It has the message for a node that reached the stage, and
// the cause for a node that got no further.
var stages = map[bootStage]struct {
	rank    int
	message string
	stuck   Cause
}{
	stageNone:      {0, "", CauseNoDHCP},
	stageDHCP:      {1, "its firmware got an address", CauseNoScript},
	stageBinary:    {2, "iPXE was loaded", CauseNoScript},
	stageScript:    {3, "its install script was served", CauseImageNotFinished},
	stageUKI:       {3, "its firmware requested the signed image", CauseImageNotFinished},
	stageKernel:    {4, "the kernel was downloaded", CauseImageNotFinished},
	stageInitramfs: {5, "kernel and initramfs were downloaded", CauseKernelNeverCameUp},
	stageImage:     {5, "its image was downloaded", CauseMedium},
	stageWiping:    {0, "it was told to wipe its system disk and reboot", CauseKernelNeverCameUp},
}

// requests is what the boot services saw of the node since it was last powered on.
type requests struct {
	stage  bootStage
	source netip.Addr // where the latest request came from

	// caller is what the firmware of a machine without a BMC has shown when it asked for its script, or nil.
	caller *identity.Facts
	// strangers are the other nodes whose machines have asked for a script, although no run has booted them. confused means
	// that one has asked whose unproven outlet a person may have switched.
	strangers []string
	confused  bool

	refused   string // why a machine that may be this node got no install script
	noAddress string // why DHCP gave it no address, although it asked
	tftp      string // why its TFTP transfer failed
	problem   string // a problem that is not an event yet

	handedOut bool // the node may have got its machine config by URL, or a part of it
	fetched   bool // the node has got its whole machine config by URL

	returned     bool // it asked for a script after its installation
	returnedNews bool // this is not an event yet

	wipe    wipeStep
	rearmed bool // the network boot after the wipe was set

	overrideRead, overrideGone bool // while its kernel started

	progress *store.Progress // of a download, if it is not an event yet
	told     toldProgress
}

// noteStage notes a request of the node. The boot services call it.
func (n *node) noteStage(stage bootStage, source netip.Addr) {
	n.mu.Lock()
	if n.seen.wipe == wipeAllowed && stage == stageInitramfs {
		n.seen.wipe, n.seen.stage = wipeLoaded, stageWiping
	} else if stages[stage].rank > stages[n.seen.stage].rank {
		n.seen.stage = stage
	}
	if source.IsValid() {
		n.seen.source = source
	}
	n.mu.Unlock()
	n.wake()
}

// wake lets live look at what was seen.
func (n *node) wake() {
	select {
	case n.notify <- struct{}{}:
	default:
	}
}

// refuse notes why a machine that may be this node was told to boot its own disk.
func (n *node) refuse(reason string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.seen.refused = reason
}

// forgetRequests drops what was seen before a new power-on.
func (n *node) forgetRequests() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.seen = requests{}
}

// noteReturn notes that a node asked for a boot script after it got its machine config. Its
// firmware went to the network instead of its disk.
func (n *node) noteReturn(state State, source netip.Addr) {
	if state != Configured && state != Installed {
		return
	}
	n.mu.Lock()
	n.seen.returned, n.seen.returnedNews = true, true
	if source.IsValid() {
		n.seen.source = source
	}
	n.mu.Unlock()
	n.wake()
}

// newReturn reports whether noteReturn was called since the last time.
func (n *node) newReturn() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	news := n.seen.returnedNews
	n.seen.returnedNews = false
	return news
}

// observed returns a copy of what the boot services saw.
func (n *node) observed() requests {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.seen
}

// awaitMaintenance is the handler of PowerCycled and Booting. It follows the node's requests and
// polls its Talos API, until this confirms the node (I5) or the boot timeout is over.
func awaitMaintenance(ctx context.Context, n *node) (transition, error) {
	check := time.NewTimer(time.Until(n.nextSilenceCheck()))
	defer check.Stop()
	poll := time.NewTicker(n.pace())
	defer poll.Stop()
	for {
		if next, err := n.followWipe(ctx); err != nil || next.State != "" {
			return next, err
		}
		for _, follow := range []func() transition{n.followBoot, n.followConfig, n.followProgress, n.followProblem} {
			if next := follow(); next.State != "" {
				return next, nil
			}
		}
		n.readOverrideEarly(ctx)
		select {
		case <-ctx.Done():
			return transition{}, ctx.Err()
		case <-n.notify:
		case <-check.C:
			if next, err := n.checkSilence(ctx); err != nil || next.State != "" {
				return next, err
			}
			check.Reset(time.Until(n.nextSilenceCheck()))
		case <-poll.C:
			if next, err := n.probe(ctx); err != nil || next.State != "" {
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
	poll := n.c.opts.PollInterval
	switch {
	case stages[n.observed().stage].rank >= stages[stageInitramfs].rank:
		return poll / looksOften
	case bootKind(n.Node) == bmc.BootMedia: // the BMC reads the image, so the node sends no requests
		return poll
	}
	return seldom * poll
}

// followBoot returns a transition if the node has reached a later boot stage than its record says.
func (n *node) followBoot() transition {
	seen, record := n.observed(), n.snapshot()
	recorded := stageNone
	if State(record.State) == Booting {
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
	return transition{State: Booting, Step: step(seen.stage), Message: message}
}
