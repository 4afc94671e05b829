package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// These errors of a check prevent an order, and are no failure.
var (
	errNoOrderNeeded = errors.New("it needs no further installer")
	errNetBootFirst  = errors.New("it must boot from the network first")
)

// stageUpgrading is the stage of a node that carries out an order of the legacy API.
const stageUpgrading = "upgrading"

// installOrder is one attempt to make a node install.
type installOrder struct {
	n *node
	// given is true when the check has let the order pass.
	given bool
	// instead is the next step after an errNoOrderNeeded.
	instead transition
}

// check gets what the node reports right before the order, while no installer runs. It returns nil if the node may install.
func (o *installOrder) check(ctx context.Context, seen talos.Running, d talos.Details) error {
	n, r := o.n, o.n.record
	if last, _ := entryVersion(d.DefaultEntry); r.NetBooted && d.BootedEntry == "" && last == r.From && r.From != r.Target {
		d.BootedEntry = d.DefaultEntry // its disk still boots what it ran before
	}
	suspect, err := n.findSuspectDefault(ctx, seen)
	if err = cmp.Or(err, n.noteBootBeforeUpgrade(ctx, seen, d)); err != nil {
		return err
	}
	b := nextBootOf(seen, d, n.ordered).orSuspect(suspect)
	if r.Recovers && r.NetBooted { // nothing on its disk is in use, and a reboot without an installer would lose it again
		b = nextBoot{}
	}
	f, refused := b.refusal(r.Cluster, r.Node, r.Host, r.Image, r.Target, adviseResume(r.Cluster))
	switch {
	case seen.BootID != r.BootID:
		return fmt.Errorf("its boot ID is now %q, and not %s", seen.BootID, r.BootID)
	case seen.Stage == stageUpgrading && r.API == talos.Legacy && n.ordered == r.Image:
		o.instead = legacyOrdered()
		return errNoOrderNeeded
	case seen.Stage == stageUpgrading:
		return talos.ErrUpgradeInProgress
	case refused:
		return &failure{verdict: VerdictUnbooted, err: errors.New(f.Text), hint: advice.Text(f.Hint)}
	case b.needsOnlyReboot(r.Image, r.Target):
		if o.instead = (transition{State: lifecycle.Upgrading, Message: b.describeReboot(r.Target)}); b.unknown {
			n.blindReboots++
		}
		return errNoOrderNeeded
	case n.needsNetBoot():
		return errNetBootFirst
	}
	if n.ordered != "" { // the last event was about an earlier installer
		if err := n.enterStep(ctx, stepInstalling, "installing "+r.Image, nil); err != nil {
			return err
		}
	}
	err = n.noteOrder(ctx, r.BootID, r.Image)
	o.given = err == nil
	return err
}

// settle corrects the note of the order after its result. It stays if the node has installed the image, or may have.
func (o *installOrder) settle(ctx context.Context, result error) error {
	n := o.n
	switch {
	case errors.Is(result, talos.ErrUpgradeInProgress) && (o.given || n.ordered == ""):
		return n.noteOrder(ctx, n.record.BootID, foreignImage)
	case o.given && result != nil && !errors.Is(result, talos.ErrOutcomeUnknown) && ctx.Err() == nil:
		return n.noteOrder(ctx, n.record.BootID, "")
	}
	return nil
}
