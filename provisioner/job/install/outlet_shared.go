package install

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// proofWatch is the newest proof of an outlet. That may also feed a slower machine, whose request takes the proof back.
type proofWatch struct {
	mu   sync.Mutex
	node *node // nil if no proof is watched
	// Before quiet, no other unproven outlet is switched on, because it would explain such a request. The watch ends at until.
	quiet, until time.Time
}

// watchProof needs the lock of the watch. A second machine may take half as long again as the first.
func (ms *manualStart) watchProof() {
	n := ms.node

	w, on := &ms.proofs.newProof, n.snapshot().LastPowerOn
	w.node = n
	w.quiet = time.Now().Add(time.Since(on) / 2)
	w.until = on.Add(n.bootTimeout())
}

func (w *proofWatch) awaitQuiet(ctx context.Context) error {
	w.mu.Lock()
	quiet := w.quiet
	w.mu.Unlock()
	return clock.Sleep(ctx, time.Until(quiet))
}

func (w *proofWatch) endWatch() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.node = nil
}

// revokeNewProof is for a request of a node's machine that no run explains.
func (op *outletProofs) revokeNewProof(id string) {
	w := &op.newProof
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.node
	if n == nil || n.ID() == id || time.Now().After(w.until) {
		return
	}
	if _, suspect := op.suspect(id); !suspect {
		return
	}
	if err := op.noteSecondMachine(n, id); err != nil {
		op.env.opts.Log.Error("cannot delete the proof of an outlet that may feed two machines", "node", n.ID(), "other", id, "error", err)
		return
	}
	w.node = nil
	n.trace.report("its outlet is no longer proven, because " + id + " booted too")
	op.env.opts.Log.Warn("an outlet is no longer proven, because a second machine has booted: check the cabling", "node", n.ID(), "outlet", n.Power.Key(), "other", id)
}

func (op *outletProofs) keepSuspects(ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		_, suspect := op.suspect(id)
		return !suspect
	})
}

// noteSecondMachine replaces the proof of a node's outlet by the protection of another node's machine.
func (op *outletProofs) noteSecondMachine(n *node, id string) error {
	other, _ := op.env.fleet.Node(id)
	known, err := machines.At(op.env.opts.Store, other)
	if err == nil && known.New && known.Doubt() == "" {
		err = op.env.opts.Store.SaveMachines(known.Machine)
	}
	return errors.Join(err, op.env.opts.Store.SetOutlet(store.Outlet{Name: n.Power.Key(), AlsoBooted: known.ID}))
}

// noteRequestByMAC is noteRequest for a machine whose other values are in conflict. It has booted all the same.
func (op *outletProofs) noteRequestByMAC(macs []string) {
	if verdict := op.env.fleet.Match(identity.Facts{MACs: macs}); verdict.Outcome == identity.Match {
		op.noteRequest(verdict.Name)
	}
}
