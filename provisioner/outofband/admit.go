package outofband

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner"
)

// admit refuses the machines that must not be changed, and asks the person about the others.
func (b *Batch) admit(ctx context.Context) error {
	b.verifyIdentities()
	if ctx.Err() == nil {
		b.findHolds(ctx)
		if asked := b.ToConfirm(); len(asked) > 0 && b.opts.Confirm != nil {
			return b.opts.Confirm(ctx, asked)
		}
	}
	return nil
}

// verifyIdentities refuses a node if its BMC belongs to another node, or if its machine cannot be distinguished
// from that of another node (I1). It compares with the whole inventory, and with what the BMCs of this batch
// reported. For a machine at --address, there is nothing to compare with.
func (b *Batch) verifyIdentities() {
	fleet := provisioner.NewFleet(b.opts.Inventory)
	nodes := slices.DeleteFunc(b.remaining(), (*Machine).AdHoc)
	for _, m := range nodes {
		fleet.Learn(m.Node.ID(), m.Identity.Facts)
	}
	for _, m := range nodes {
		if _, refusal := fleet.Verify(m.Node, m.Identity.Facts); refusal != nil {
			m.refuse(refusal.Err.Error(), "correct the serials or bmc.address in the inventory, or the cabling")
		}
	}
}

// holdsTimeout limits how long the state may take to list the holds. Somebody may have to switch a server off
// while the state is unavailable.
const holdsTimeout = 10 * time.Second

// findHolds finds the machines that are on hold. It refuses them if no person will be asked about them.
func (b *Batch) findHolds(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, holdsTimeout)
	defer cancel()
	known, err := b.opts.Known(limited)
	if err != nil {
		b.assumeHeld(err)
		return
	}
	for _, m := range b.remaining() {
		n := m.Node
		n.BMC = m.BMC
		if m.Hold = known.Find(n, m.Identity.Facts).Hold; m.Hold == nil || b.opts.Confirm != nil {
			continue
		}
		if m.AdHoc() {
			n.Cluster, n.Name = m.Hold.Cluster, m.Hold.Node
		}
		m.refuse(m.HeldText(), fmt.Sprintf("to end the hold, run provision release %s --cluster %s", n.Name, n.Cluster))
	}
}

// assumeHeld treats all machines as if they were on hold, because the state cannot be read (I14). If it is
// broken, a person can still confirm them. If only rights are missing, the person can find out instead.
func (b *Batch) assumeHeld(err error) {
	const why = "cannot find out whether it is on hold"
	for _, m := range b.remaining() {
		m.HoldUnknown = err
		switch {
		case errors.Is(err, fs.ErrPermission):
			m.refuse(why, err.Error())
		case b.opts.Confirm == nil:
			m.refuse(why+": "+err.Error(), "to go on without the state, run this command at a terminal without --yes, and confirm it")
		}
	}
}

func (m *Machine) refuse(why, hint string) {
	m.Result.Outcome, m.Result.Error = Refused, why+"; nothing was done; "+hint
}

// ToConfirm returns the machines that a person must confirm. These are all machines whose power is switched, the
// ones that may be on hold, and those at --address, because no inventory says which machine should be there. Before Run, the
// holds are not known.
func (b *Batch) ToConfirm() []*Machine {
	if b.Job.change == nil {
		return nil
	}
	return slices.DeleteFunc(b.remaining(), func(m *Machine) bool { return b.Job.keepsPower && !m.AdHoc() && m.Hold == nil && m.HoldUnknown == nil })
}
