package cluster

import (
	"context"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// noteNew stores the installations that a comparison has met and the state does not know (I2). It leaves the
// other machines alone, because it has no lock, and a job may be changing their records. A failure does not
// spoil the comparison.
func (u *Upgrade) noteNew(ctx context.Context) {
	var met []*observation.Machine
	for _, n := range u.Live.Nodes() {
		m := u.Live.Machine(n)
		if m == nil || !m.RunsConfig() {
			continue
		}
		if m.Known.Installed() == "" || m.Rejoined || m.Known.Installing != nil {
			met = append(met, m)
		}
	}
	if len(met) == 0 {
		return
	}
	if err := observation.Note(u.State, lifecycle.NewRunID(time.Now()), met...); err != nil && !store.IsReadOnly(err) {
		u.Log.WarnContext(ctx, "cannot record which nodes are installed", "cluster", u.Request.Cluster, "error", err)
	}
}

// noteLayouts keeps the volumes in the machines' records recent, for the day on which one is wiped while it is off.
func (u *Upgrade) noteLayouts(ctx context.Context) {
	var observed []*observation.Machine
	for _, n := range u.Live.Nodes() {
		if m := u.Live.Machine(n); m != nil {
			observed = append(observed, m)
		}
	}

	observer, err := u.Live.Observer()
	if err == nil {
		err = observer.NoteLayouts(ctx, observed...)
	}
	if err != nil && ctx.Err() == nil && !store.IsReadOnly(err) {
		u.Log.WarnContext(ctx, "cannot record the volumes of the nodes", "cluster", u.Request.Cluster, "error", err)
	}
}

// Adopted is a node of the inventory, and what its Talos has reported.
type Adopted struct {
	Node    inventory.Node
	Running talos.Running
}

// NoteAdopted stores that the machines of some nodes are installed, so that they are not taken for empty when
// they are silent (I2).
func NoteAdopted(state *store.Store, nodes []Adopted) error {
	met := make([]*observation.Machine, 0, len(nodes))
	for _, n := range nodes {
		met = append(met, &observation.Machine{Node: n.Node, System: observation.Configured, Host: n.Running.Host, Running: n.Running})
	}
	return observation.Note(state, lifecycle.NewRunID(time.Now()), met...)
}
