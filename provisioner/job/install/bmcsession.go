package install

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// bmcSession is the node's one session with its BMC (I10), which the phases open and close as they need it.
type bmcSession struct {
	node *node

	current *power.Session // nil if none is open
	// wasOn means that the machine was on when the session began.
	wasOn     bool
	recording recording
}

// disarm takes the one-time boot back from a machine that may not be power cycled after all. It returns
// the refusal.
func (bs *bmcSession) disarm(ctx context.Context, refusal error) error {
	if bs.current == nil || lifecycle.IsStoreError(refusal) {
		return refusal
	}
	if err := bs.current.Disarm(ctx); err != nil {
		bs.node.env.opts.Log.Warn("the one-time boot could not be cleared: clear it with `provision bmc boot clear`", "node", bs.node.ID(), "error", err)
	}
	return refusal
}

// open opens a session with the BMC if none is open. A session stays open only with the node's own
// machine (I1).
func (bs *bmcSession) open(ctx context.Context) (err error) {
	n := bs.node

	if bs.current != nil {
		return nil
	}
	if bs.current, err = n.env.bmcs().Open(ctx, n.Node); err != nil {
		return err
	}
	if err := bs.current.Verify(); err != nil {
		bs.close(ctx)
		return err
	}
	id := bs.current.Identity
	bs.wasOn = id.PowerState == bmc.On
	n.notePower(id.PowerState)
	n.amend(func(r *store.Node) { r.Facts, r.Vendor, r.Model = id.Facts, id.Vendor, id.Model })
	return nil
}

// read lets read ask the BMC in a session of its own. It saves the many requests that identify the
// machine, so read must not change anything (I1).
func (bs *bmcSession) read(ctx context.Context, read func(BMC) error) error {
	bs.close(ctx)
	client, err := bs.node.env.bmcs().Connect(ctx, bs.node.Node)
	if err != nil {
		return err
	}
	defer func() { bs.warnOfSession(client.Close(ctx)) }()
	return read(client)
}

// close ends the BMC session, even if ctx has ended. BMCs allow few sessions, and keep a
// forgotten one for half an hour (iDRAC RAC0218).
func (bs *bmcSession) close(ctx context.Context) {
	if bs.current != nil {
		bs.warnOfSession(bs.current.Close(ctx))
		bs.current = nil
	}
}

func (bs *bmcSession) warnOfSession(err error) {
	n := bs.node

	if err != nil {
		n.env.opts.Log.Warn("could not close the BMC session", "node", n.ID(), "bmc", n.BMC.Address, "error", err)
	}
}

// leaveNetworkBoot ensures that the next boot is from the disk. If the BMC kept the one-time
// override, the node would boot from the network again after its installation.
func (bs *bmcSession) leaveNetworkBoot(ctx context.Context) error {
	n := bs.node

	if n.State() == lifecycle.Maintenance && n.trace.observed().overrideGone {
		return nil
	}
	override, err := bs.readOverride(ctx)
	if err != nil || !override.Armed() {
		return err
	}
	if err := bs.open(ctx); err != nil {
		return err
	}
	defer bs.close(ctx)
	if err := bs.current.Disarm(ctx); err != nil {
		return err
	}
	if override, err = bs.current.BootOverride(ctx); err != nil {
		return err
	}
	if override.Armed() {
		return failed(api.CauseOverrideKept, "the BMC at %s keeps the boot override %s %s, although the node has booted and the override was cleared", n.BMC.Address, override.Target, override.Enabled)
	}
	n.env.opts.Log.Info("the BMC had kept the one-time boot override, which was cleared", "node", n.ID(), "bmc", n.BMC.Address)
	return nil
}
