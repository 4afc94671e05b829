package install

import (
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// addNodes makes the nodes of a run, makes them known to the boot services, and stores the plan's
// decisions. No machine is touched before that.
func (c *Controller) addNodes(r *run, plan Plan) ([]*node, error) {
	if err := c.noteInstalled(r, plan); err != nil {
		return nil, err
	}
	known, err := machines.Load(c.env.opts.Store)
	if err != nil {
		return nil, err
	}
	r.observer = c.env.observer(known)
	planned := plan.included()
	nodes := make([]*node, 0, len(planned))
	for _, p := range planned {
		n, err := c.env.newNode(r, p, known)
		if err != nil {
			return nil, err
		}
		r.notePlannedWork(n, p)
		nodes = append(nodes, n)
	}
	r.size = len(nodes)
	r.trial.begin(nodes, planned)
	if err := c.keepDisplaced(nodes, known); err != nil {
		return nil, err
	}
	c.placeByLeases(nodes)
	if err := c.env.active.register(nodes...); err != nil {
		return nil, err
	}
	var group errgroup.Group // the store needs one fsync for all records that are written at the same time
	for i, p := range planned {
		group.Go(func() error { return nodes[i].storePlanned(p) })
	}
	err = group.Wait()
	if err == nil {
		err = c.forgetNames(nodes)
	}
	if err != nil {
		c.unregister(nodes...)
		return nil, err
	}
	return nodes, nil
}

// keepDisplaced keeps the records of machines whose names now belong to other machines. Otherwise
// the new records would replace them, although a run may still have to continue with them (I8,
// I11).
func (c *Controller) keepDisplaced(nodes []*node, known *machines.Known) error {
	var displaced []store.Machine
	for _, n := range nodes {
		record, found, err := c.env.opts.Store.Node(n.Cluster, n.Name)
		if err != nil {
			return err
		}
		if m, another := known.Displaced(record, n.machine.ID); found && another {
			displaced = append(displaced, m)
		}
	}
	if len(displaced) == 0 {
		return nil
	}
	return c.env.opts.Store.SaveMachines(displaced...)
}

// noteInstalled stores the installations that the plan has met.
func (c *Controller) noteInstalled(r *run, plan Plan) error {
	var met []*observation.Machine
	for _, p := range plan.Nodes {
		if p.configured != nil {
			met = append(met, p.configured)
		}
	}
	if len(met) == 0 {
		return nil
	}
	return observation.Note(c.env.opts.Store, r.ID, met...)
}

// forgetNames renames what is stored under the former names of the run's machines. If a former name
// belongs to another machine by now, its record stays. For example, two nodes may have swapped
// their names.
func (c *Controller) forgetNames(nodes []*node) error {
	for _, n := range nodes {
		if err := n.machine.RenameHold(c.env.opts.Store); err != nil {
			return err
		}
		if n.machine.Was() == "" || n.machineRecord.ID == "" {
			continue
		}
		record, found, err := c.env.opts.Store.Node(n.machine.Cluster, n.machine.Node)
		if err != nil {
			return err
		}
		if !found || record.Machine != "" && record.Machine != n.machine.ID {
			continue
		}
		if err := c.env.opts.Store.Rename(n.machine.Cluster, n.machine.Node, n.Cluster, n.Name); err != nil {
			return err
		}
	}
	return nil
}

// placeByLeases looks up the addresses of nodes that an earlier process was booting and that have
// no static address. They may have come up meanwhile and wait there (I8).
func (c *Controller) placeByLeases(nodes []*node) {
	leases := sync.OnceValue(c.env.leases)
	for _, n := range nodes {
		if !n.resumed || n.IP != "" || n.record.Address != "" {
			continue
		}
		if ip, err := netip.ParseAddr(leasedTo(leases(), slices.Concat(n.MACs, n.record.Facts.MACs))); err == nil {
			n.trace.seen.source = ip
		}
	}
}

// leases returns the addresses that our DHCP gave to each MAC. It returns nil if another server
// gives them.
func (env *environment) leases() map[string][]netip.Addr {
	if env.opts.Leases == nil {
		return nil
	}
	return env.opts.Leases()
}

// leasedTo returns the address of the first MAC that has a lease, or "".
func leasedTo(leases map[string][]netip.Addr, macs []string) string {
	for _, mac := range macs {
		if ips := leases[identity.NormalizeMAC(mac)]; len(ips) > 0 {
			return ips[0].String()
		}
	}
	return ""
}
