package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// nodeBMCs help with a node that did not come back after a reboot.
type nodeBMCs struct{ u *Upgrade }

var _ rollout.BMC = nodeBMCs{}

func (b nodeBMCs) Examine(ctx context.Context, name string, q bmcreport.Query) (bmcreport.Reading, error) {
	n, err := b.u.Live.Node(name)
	if err != nil {
		return bmcreport.Reading{}, err
	}

	return b.u.Live.BMCs().Examine(ctx, n, q)
}

func (b nodeBMCs) CanBootOver(name string) bool {
	n, err := b.u.Live.Node(name)

	return err == nil && machines.CheckBootOver(n) == nil
}

func (b nodeBMCs) PowerState(ctx context.Context, name string) (string, error) {
	n, err := b.u.Live.Node(name)
	if err != nil {
		return "", err
	}
	return b.u.PowerState(ctx, n)
}

func (b nodeBMCs) PowerCycle(ctx context.Context, name string) error {
	n, err := b.u.Live.Node(name)
	if err != nil {
		return err
	}
	check := func(ctx context.Context, identify observation.Identify) (preflight.Permit, error) {
		m, err := b.u.Live.Observe(ctx, observation.Target{Node: n, BMC: identify})
		if err != nil {
			return preflight.Permit{}, err
		}
		permit, refusals := preflight.Check(m, preflight.Reboot, preflight.Consent{})
		if refusals != nil {
			return permit, refusals[0]
		}
		return permit, b.checkInterval(m.Known.PoweredOn())
	}
	return b.u.ChangePower(ctx, n, check, func(session *power.Session, permit preflight.Permit) error {
		if err := permit.Machine().Known.NotePowerOn(b.u.State, session.Identity.Facts, time.Now()); err != nil {
			return err
		}
		return session.PowerCycle(ctx, permit, 0)
	})
}

// checkInterval returns an error if the last power cycle was too recent (I7).
func (b nodeBMCs) checkInterval(last time.Time) error {
	if wait := time.Until(last.Add(b.u.MinRebootInterval)); wait > 0 {
		return fmt.Errorf("it was power cycled at %s, and must not be power cycled again for %v (budgets.minRebootInterval)", last.Local().Format(time.DateTime), wait.Round(time.Second))
	}
	return nil
}

// PowerState also makes sure that the machine is the node's.
func (u *Upgrade) PowerState(ctx context.Context, n inventory.Node) (string, error) {
	session, err := u.Live.BMCs().Open(ctx, n)
	if err != nil {
		return "", err
	}
	defer func() { _ = session.Close(context.WithoutCancel(ctx)) }()
	return string(session.Identity.PowerState), session.Verify()
}

// checker runs the preflight for the machine that a BMC reports.
type checker func(context.Context, observation.Identify) (preflight.Permit, error)

// ChangePower calls do with the permit of check, after it has made the next boot an ordinary one. Otherwise, a network
// boot that was prepared earlier would come next.
func (u *Upgrade) ChangePower(ctx context.Context, n inventory.Node, check checker, do func(*power.Session, preflight.Permit) error) error {
	session, err := u.Live.BMCs().Open(ctx, n)
	if err != nil {
		return err
	}
	defer func() { _ = session.Close(context.WithoutCancel(ctx)) }()
	permit, err := check(ctx, session.Identified)
	if err != nil {
		return err
	}
	if err := session.RefuseUpdate(ctx); err != nil { // before anything is written or counted
		return err
	}
	if err := session.Disarm(ctx); err != nil {
		return fmt.Errorf("clear the boot override: %w", err)
	}
	return do(session, permit)
}
