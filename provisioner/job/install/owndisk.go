package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A Talos from the network would run the config and the data that it finds on a disk, in its own version, and an older etcd
// cannot open that data again. So the boot halts at an installation (halt.go). A halted Talos has no API, and only the
// machine's own disk can show what it is. This file restarts the machine from there.

// ownDisk is the part of Booting for a machine that may have an installation.
type ownDisk struct {
	node    *node
	bmc     *bmcSession
	permits *permits
	gate    *powerGate
	boot    *networkBoot
	outlet  *switched

	// endingBoot is the ID of a network boot that has not halted, and may still respond after the restart.
	endingBoot string
}

// leavesNetwork reports whether the machine of a record is to boot its own disk.
func leavesNetwork(r store.Node) bool {
	at := bootStage(r.Step)

	return lifecycle.State(r.State) == lifecycle.Booting && (at == stageLeaving || at == stageOwnDisk)
}

// leaveNetwork returns the transition that leads to the restart.
func leaveNetwork(why string) transition {
	return transition{State: lifecycle.Booting, Step: step(stageLeaving), Message: why}
}

// restart lets the machine follow its own boot order. The record comes first, so that no later process repeats it (I8).
func (od *ownDisk) restart(ctx context.Context) (transition, error) {
	n := od.node

	if n.manual && !od.outlet.mayCut {
		return awaitOwnDisk(fmt.Sprintf("restart it, so that it boots its own disk; a halted Talos does that by itself after %s", constants.BootTimeout)), nil
	}
	if err := od.awaitTurn(ctx); err != nil {
		return transition{}, err
	}

	defer od.bmc.close(ctx)

	if !n.manual {
		od.bmc.keepLastWords(ctx)
		od.bmc.takeBackBoot(ctx)
		if err := od.bmc.leaveNetworkBoot(ctx); err != nil {
			return transition{}, err
		}
	}

	m, err := od.permits.check(ctx, n.cycleAction())
	if err != nil {
		return transition{}, err
	}
	if m.System == observation.Maintenance || m.RunsConfig() && n.haltsIfInstalled() {
		return awaitOwnDisk("Talos responds after all, so it needs no restart"), nil
	}

	// The rules of an installation would leave it halted as soon as its cluster lists it. This is a plain restart.
	permit, refusals := preflight.Check(m, preflight.Manual|preflight.Start, preflight.Consent{})
	if refusals != nil {
		return transition{}, failureOf(refusals[0])
	}

	od.endingBoot = m.Running.BootID
	n.amend(func(r *store.Node) { r.LastPowerOn = time.Now() })
	if err := n.saveTransition(awaitOwnDisk("restarting it from its own disk")); err != nil {
		return transition{}, err
	}
	if err := od.reset(ctx, permit); err != nil {
		return transition{}, err
	}

	return awaitOwnDisk("restarted, waiting for the system on its own disk"), nil
}

func awaitOwnDisk(message string) transition {
	return transition{State: lifecycle.Booting, Step: step(stageOwnDisk), Message: message, Change: beginStage}
}

// awaitTurn keeps the reboot interval (I7) and the power window (I10). A boot that runs an installation is ended without the
// interval, because it may be writing to it.
func (od *ownDisk) awaitTurn(ctx context.Context) error {
	n := od.node

	if n.haltsIfInstalled() {
		if err := clock.Sleep(ctx, n.untilReboot()); err != nil {
			return err
		}
	}

	return od.gate.powerOns.Wait(ctx, n.powerGroups()...)
}

// reset is finished even if the run is interrupted, so that the machine stays neither halted nor off (I6).
func (od *ownDisk) reset(ctx context.Context, permit preflight.Permit) error {
	n := od.node

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), powerTimeout)
	defer cancel()

	if n.manual {
		notCut := od.outlet.PowerOff(ctx, permit, false)
		if notCut == nil {
			notCut = od.outlet.StayOff(ctx)
		}

		return driverFailure(errors.Join(notCut, od.outlet.PowerOn(ctx)))
	}

	err := od.bmc.current.Restart(ctx, permit)
	if errors.Is(err, bmc.ErrUnreachable) { // a BMC that shares a port may lose its answer
		n.env.opts.Log.Warn("the BMC did not confirm the restart; waiting for the boot", "node", n.ID(), "error", err)

		return nil
	}

	return explainUpdate(n, err)
}

// awaitSystem waits for the Talos on the machine's disk.
func (od *ownDisk) awaitSystem(ctx context.Context) (transition, error) {
	n := od.node

	patience := n.bootTimeout()
	if n.manual && !od.outlet.mayCut {
		patience += constants.BootTimeout
	}

	return n.watch(ctx, remaining(n.snapshot().StageSince, patience), od.look, od.staysSilent)
}

// look asks each address that the machine may have. The zero transition means that its Talos is not up yet.
func (od *ownDisk) look(ctx context.Context) (transition, error) {
	n := od.node

	if next := od.boot.followConfig(); next.State != "" { // a slow machine without a BMC, which nobody has restarted
		return next, nil
	}

	for _, host := range n.listOwnHosts() {
		o := n.env.opts.Prober.Probe(ctx, host)

		switch {
		case o.State == talos.Configured:
			return od.judgeInstallation(ctx)
		case o.Up() && n.env.inMaintenance(n.Node, o):
			return od.judgeUnconfigured(ctx, o)
		}
	}

	return transition{}, ctx.Err()
}

// listOwnHosts adds the lease to the hosts, because a Talos without a config has no static address when it boots from its disk.
func (n *node) listOwnHosts() []string {
	hosts := n.hosts()
	if source := n.trace.observed().source; source.IsValid() && !slices.Contains(hosts, source.String()) {
		hosts = append(hosts, source.String())
	}

	return hosts
}

// judgeInstallation lets a member of the cluster go on to its goal as it is. Any other installation holds the node (I2).
func (od *ownDisk) judgeInstallation(ctx context.Context) (transition, error) {
	n := od.node

	m, err := n.observe(ctx, observation.Target{})
	if err != nil {
		return transition{}, err
	}

	isEnding := od.endingBoot != "" && m.Running.BootID == od.endingBoot
	if !m.RunsConfig() || isEnding {
		return transition{}, nil
	}
	if n.reinstall {
		return od.boot.cameUpConfigured()
	}

	n.noteInstallation()

	isMember := m.System == observation.Configured && m.Conflict == "" && !m.InOtherCluster()
	mayProveIt := m.System == observation.Unproven && n.goal.NeedsAccess() && !m.Running.WrongPKI && !m.Running.Reached
	found := held(api.CauseConfigured, "its disk holds an installation, which now runs at %s", m.Host)

	switch {
	case mayProveIt:
		od.boot.obstacle = "a configured Talos responds, and its identity is unknown"

		return transition{}, nil
	case !isMember || !n.goal.Installs():
		return transition{}, found
	case n.IP != "" && n.IP != m.Host:
		return transition{}, holdAtOtherAddress(n.Node, m)
	}

	n.run.trial.fail(n, found) // the machines that looked the same are not empty either
	n.rememberAddress(m.Host, m.Running.Version)
	n.amend(func(r *store.Node) { r.TalosFacts = m.Running.Facts })
	n.boot = machines.DescribeBoot(m.Running, nil)
	n.boot.ByFirmware = true

	if n.TalosVersion != "" && m.Running.Version != n.TalosVersion {
		other := describeOtherVersion(m.Running.Version, n.Node)
		n.amend(func(r *store.Node) { r.Warnings = slices.Concat(r.Warnings, []string{other}) })
	}

	return transition{State: lifecycle.Installed, Message: "was installed already, and runs Talos " + m.Running.Version + " from its own disk at " + m.Host}, nil
}

// judgeUnconfigured is for a machine in maintenance mode. Its disk has no config that a network boot could start.
func (od *ownDisk) judgeUnconfigured(ctx context.Context, o talos.Observation) (transition, error) {
	n := od.node

	if next, err := od.boot.probe(ctx); err != nil || next.State != "" {
		return next, err
	}

	n.amend(func(r *store.Node) { r.OwnDisk = store.DiskUnconfigured })
	if n.haltsIfInstalled() {
		f := held(api.CauseConfigured, "its disk holds Talos %s without a config, which now runs at %s, and at which its image halts", o.Version, o.Host)
		f.Hint = "wipe that disk, or set its talosVersion and ip to what it runs; then retry"

		return transition{}, f
	}

	return transition{State: lifecycle.Pending, Message: "the Talos on its disk has no config; booting it from the network again"}, nil
}

// staysSilent gives a machine that may only have been slow another attempt, in which it has the whole boot timeout.
func (od *ownDisk) staysSilent() (transition, error) {
	n := od.node

	before := n.snapshot()
	if before.ConfiguredBy != "" && !n.reinstall {
		return transition{}, held(api.CauseConfigured, "its disk holds an installation, which has not proven to be of this cluster within %s", n.bootTimeout())
	}

	n.amend(func(r *store.Node) { r.OwnDisk = store.DiskSilent })
	if before.OwnDisk == "" && n.mayRetry() {
		return transition{State: lifecycle.Pending, Message: fmt.Sprintf("attempt %d of %d: no Talos responds from its own disk either; retrying",
			before.Attempts, n.env.budgets().Attempts)}, nil
	}

	return transition{}, od.boot.explainTimeout("; no Talos responds from its own disk either")
}
