package provisioner

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// survey is what is known about one node when the plan decides about it.
type survey struct {
	identity bmc.Identity
	host     string // where its Talos API was asked
	err      error  // from the BMC
	talos    talos.Observation
	running  talos.Running  // of a configured node, if the cluster's talosconfig is known
	machine  machines.Found // what the state knows about the machine, under any name
	record   store.Node     // what earlier runs stored about it
	touched  bool           // the unfinished run may have changed the machine
	// unfinished is the id of the cluster's unfinished run, or empty.
	unfinished string
	wipe       wipeCheck // only of a machine that was named with --reinstall
	// configuredAt is a former address of the node at which a configured Talos answers.
	configuredAt string
}

// planInput is what is known before the nodes are asked.
type planInput struct {
	known      *machines.Known
	unfinished string // the id of the cluster's unfinished run, or empty
	request    Request
	leases     func() map[string][]netip.Addr
}

// survey asks the BMC and the Talos API of one node. It changes neither.
func (c *Controller) survey(ctx context.Context, n inventory.Node, in planInput) (survey, error) {
	s := survey{unfinished: in.unfinished}
	if !n.Install || c.ofOtherSite(n) {
		return s, nil
	}
	probe := c.probing(ctx, n)
	if n.BMC.Address != "" {
		answered := in.request.Looking.asking(n)
		// A held node is identified too. Otherwise a board that shares its serial would look unique
		// (I1).
		s.identity, s.err = c.askBMC(ctx, n)
		answered()
	}
	s.machine = in.known.Find(n, s.identity.Facts)
	var err error
	if s.record, s.touched, err = c.lastRecord(n, s.machine, in.unfinished); err != nil || n.BMC.Address == "" {
		return s, err
	}
	switch {
	case s.err == nil:
		c.fleet.Learn(n.ID(), s.identity.Facts)
	case s.touched:
		c.fleet.Learn(n.ID(), s.record.Facts)
	}
	if s.host = n.IP; s.host == "" {
		s.host = s.record.Address // the last address from DHCP
	}
	if s.host == "" {
		// The record can be missing, because another machine may have the former name by now.
		s.host = leasedTo(in.leases(), slices.Concat(n.MACs, s.machine.Facts.MACs, s.identity.Facts.MACs))
	}
	if s.host != "" {
		s.talos = probe(s.host)
	}
	if s.talos.State == talos.Configured {
		s.running = c.adminOf(n).Inspect(ctx, s.host)
		if n.IP == "" && s.running.Reached && !c.fleet.isNode(n, s.running.Facts) {
			s.talos, s.running = talos.Observation{}, talos.Running{} // DHCP may have given the address to another machine
		}
	}
	c.surveyFormerAddress(ctx, n, &s, in)
	if in.request.Reinstall[n.ID()] && s.talos.State != talos.Maintenance {
		s.wipe = c.checkWipe(ctx, n, s, in.request)
	}
	return s, nil
}

// probing starts to ask the Talos API while the BMC is asked, if the address is known already.
// Otherwise the timeouts of a silent node would add up. The returned function gives the answer.
func (c *Controller) probing(ctx context.Context, n inventory.Node) (probe func(host string) talos.Observation) {
	if n.IP == "" || n.BMC.Address == "" {
		return func(host string) talos.Observation { return c.opts.Prober.Probe(ctx, host) }
	}
	seen := make(chan talos.Observation, 1)
	go func() { seen <- c.opts.Prober.Probe(ctx, n.IP) }()
	return func(string) talos.Observation { return <-seen }
}

// unfinishedRun returns the id of the cluster's interrupted run, or "". Without a store there is
// none.
func (c *Controller) unfinishedRun(cluster string) (string, error) {
	if c.opts.Store == nil {
		return "", nil
	}
	run, unfinished, err := c.opts.Store.UnfinishedRun(cluster, c.opts.Site)
	if err != nil || !unfinished {
		return "", err
	}
	return run.ID, nil
}

// lastRecord returns the record that earlier runs stored about a machine, with its present name. It
// also reports whether the unfinished run may have changed the machine already.
func (c *Controller) lastRecord(n inventory.Node, m machines.Found, unfinished string) (store.Node, bool, error) {
	if c.opts.Store == nil || m.New {
		return store.Node{}, false, nil
	}
	record, found, err := c.opts.Store.Node(m.Cluster, m.Node)
	switch {
	case err != nil:
		return store.Node{}, false, err
	case found && (record.Machine == "" || record.Machine == m.ID):
	case m.Left != nil: // another machine has that name now
		record = *m.Left
	default:
		return store.Node{}, false, nil
	}
	record.Cluster, record.Name, record.Machine = n.Cluster, n.Name, m.ID
	return record, record.Run == unfinished && touched(record), nil
}

// touched reports whether a run that stopped at this record may have changed the machine in a way
// that must not be repeated (I8).
func touched(record store.Node) bool {
	switch state, at := State(record.State), step(record.Step); state {
	case Armed:
		return at != stepNone
	case Maintenance:
		return at == stepApplying
	default:
		return state.Between(PowerCycled, Ready)
	}
}

// askBMC reads the identity of the machine from its BMC, in a session of its own.
func (c *Controller) askBMC(ctx context.Context, n inventory.Node) (bmc.Identity, error) {
	client, err := c.opts.Dial(ctx, n)
	if err != nil {
		return bmc.Identity{}, err
	}
	id, err := client.Identify(ctx)
	return id, errors.Join(err, client.Close(ctx))
}
