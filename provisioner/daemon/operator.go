package daemon

import (
	"context"
	"io"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Nodes returns the last known states of the nodes of a cluster. An empty cluster means all clusters.
func (d *Daemon) Nodes(_ context.Context, cluster string) ([]store.Node, error) {
	nodes, err := d.opts.Store.Status(cluster)
	if err != nil {
		return nil, err
	}
	return d.presentRecords(nodes)
}

// presentRecords brings stored records up to date for a view.
func (d *Daemon) presentRecords(records []store.Node) ([]store.Node, error) {
	if err := d.forgetEndedHolds(records); err != nil {
		return nil, err
	}

	return d.events.addUsual(records)
}

// Unknown returns the machines that asked for a boot script and belong to no node.
func (d *Daemon) Unknown(context.Context) ([]store.Unknown, error) {
	return d.opts.Store.UnknownMachines()
}

// Holds returns the nodes that people hold.
func (d *Daemon) Holds(context.Context) ([]store.Hold, error) {
	return d.opts.Store.Holds()
}

// StoredMachines returns the machines of the state.
func (d *Daemon) StoredMachines(context.Context) ([]store.Machine, error) {
	return d.opts.Store.Machines()
}

// Outlets returns what is known about the outlets of power drivers.
func (d *Daemon) Outlets(context.Context) ([]store.Outlet, error) { return d.opts.Store.Outlets() }

// Hold keeps the program off a node's machine until Release. An active run stops before it touches the
// power again.
func (d *Daemon) Hold(_ context.Context, h store.Hold) error {
	n, err := d.inventory.findNode(h.Cluster, h.Node)
	if err != nil {
		return err
	}
	if h.Since.IsZero() {
		h.Since = time.Now().UTC()
	}
	defer d.comparisons.compareSoon(h.Cluster)
	return machines.Hold(d.opts.Store, n, h)
}

// Release ends the hold of a machine.
func (d *Daemon) Release(_ context.Context, cluster, node string) error {
	n, err := d.inventory.findNode(cluster, node)
	if err != nil { // the inventory may not have the node any more
		n = inventory.Node{Cluster: cluster, Name: node}
	}
	found, err := machines.Release(d.opts.Store, n)
	if err == nil && !found {
		return api.NotFound("%s/%s is not on hold", cluster, node)
	}
	d.queue.retryUpgrades() // one may wait for this node
	d.comparisons.compareSoon(cluster)
	return err
}

// Backup writes the state as one file.
func (d *Daemon) Backup(_ context.Context, w io.Writer) error {
	return d.opts.Store.Backup(w)
}
