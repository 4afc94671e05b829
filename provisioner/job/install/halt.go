package install

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A Talos that halts at an installation has its network, so it refuses connections to its API. Any Talos does that for a
// moment before its API listens. So a long refusal is only a suspicion, which costs a slow machine time and nothing else.

const (
	// shortestHalt and haltShare say how long the refusal must last: a minute, or that share of the boot timeout.
	shortestHalt = time.Minute
	haltShare    = 8
)

// mustHalt reports whether the node's network boot must not start an installation that it finds.
func (n *node) mustHalt() bool {
	return !n.wipes() && !n.bootedOver && n.snapshot().OwnDisk != store.DiskUnconfigured
}

// haltsIfInstalled reports whether the node's network boot does halt there.
func (n *node) haltsIfInstalled() bool {
	canHalt := takesArguments(n.Node) || n.haltingSchematic != ""

	return n.mustHalt() && canHalt || machines.HaltsIfInstalled(n.Node)
}

// installArgs returns the command line of a network boot that does not wipe.
func (n *node) installArgs(args string) string {
	args = withoutKexec(args, n.env.opts.Kexec || n.bootedOver)
	if n.mustHalt() {
		return commandline.Halting(args)
	}

	return args
}

// mayHaveLoaded reports whether the machine may run the kernel of its network boot. It sends no requests for virtual media.
func (n *node) mayHaveLoaded() bool {
	hasLoaded := stages[n.trace.observed().stage].rank >= stages[stageInitramfs].rank

	return hasLoaded || bootKind(n.Node) == bmc.BootMedia && n.State().InFlight()
}

// mayRetry reports whether the node gets another network boot after this one.
func (n *node) mayRetry() bool {
	return n.snapshot().Attempts < n.env.budgets().Attempts && !n.mayRunUnseen()
}

// untilReboot returns how long the machine must not be rebooted (I7).
func (n *node) untilReboot() time.Duration {
	return remaining(n.snapshot().LastPowerOn, n.env.budgets().MinRebootInterval)
}

// mayHaveHalted reports whether an installation can explain that the node is silent.
func (nb *networkBoot) mayHaveHalted() bool {
	n := nb.node

	return n.haltsIfInstalled() && n.mayHaveLoaded() && nb.obstacle == "" && !n.trace.observed().handedOut
}

// noteRefusal follows for how long the node has refused connections. o is what its address has just answered.
func (nb *networkBoot) noteRefusal(ctx context.Context, o talos.Observation) {
	n := nb.node

	source := n.trace.observed().source
	usesLease := !takesArguments(n.Node) && source.IsValid() && source.String() != o.Host
	if usesLease && !errors.Is(o.Err, syscall.ECONNREFUSED) {
		o = n.env.opts.Prober.Probe(ctx, source.String())
	}

	switch {
	case !errors.Is(o.Err, syscall.ECONNREFUSED) || !nb.mayHaveHalted():
		nb.refusesSince = time.Time{}
	case nb.refusesSince.IsZero():
		nb.refusesSince = time.Now()
	}
}

func (nb *networkBoot) looksHalted() bool {
	return !nb.refusesSince.IsZero() && time.Since(nb.refusesSince) >= max(shortestHalt, nb.node.bootTimeout()/haltShare)
}

// isExplainedByHalt reports whether a halt is the likeliest reason for a failed boot.
func (nb *networkBoot) isExplainedByHalt(cause api.Cause) bool {
	return nb.looksHalted() || cause == api.CauseMedium && nb.node.haltsIfInstalled()
}

const haltedMessage = "it refuses connections to the Talos API, as it does if Talos has halted at an installation on its disk"

// followHalt ends a boot that looks halted before its timeout. It does that once, and only if a machine that is just slow has
// an attempt left.
func (nb *networkBoot) followHalt() transition {
	n := nb.node

	if !nb.looksHalted() || n.snapshot().OwnDisk != "" || n.untilReboot() > 0 {
		return transition{}
	}
	if !n.mayRetry() && nb.canRestart() {
		return transition{}
	}

	return leaveNetwork(haltedMessage)
}

// leaveAtTimeout keeps a run from leaving a machine halted, also if a firewall hides its refusals.
func (nb *networkBoot) leaveAtTimeout(reason string) transition {
	switch {
	case nb.looksHalted():
		return leaveNetwork(haltedMessage)
	case nb.mayHaveHalted() && !nb.node.mayRetry() && nb.canRestart():
		return leaveNetwork(reason + "; Talos may have halted at an installation on its disk")
	}

	return transition{}
}

func (nb *networkBoot) canRestart() bool { return !nb.node.manual || nb.outlet.mayCut }
