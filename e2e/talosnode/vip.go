package talosnode

import (
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// ballot is a control plane's key in the election of the VIP, which is a queue in etcd: the oldest key
// wins, whoever leads etcd and whether or not its API server works. A node can only delete its key
// through its own member. Otherwise the key stays until its lease ends, and so long nobody has the
// address (Talos: controllers/network/operator/vip.go).
type ballot struct {
	of *peer // nil when the node has lost its session
}

// campaigns reports whether the peer takes part in the election.
func (p *peer) campaigns() bool { return len(p.network.Shared) > 0 && p.serves && !p.stopping }

// electVIP brings the queue up to date. The caller holds the lock.
func (c *cluster) electVIP() {
	for _, b := range slices.Clone(c.ballots) {
		switch p := b.of; {
		case p == nil || p.campaigns():
		case p.serves:
			c.resignVIP(p)
		default:
			c.abandon(b)
		}
	}
	for _, p := range c.members() {
		if p.campaigns() && !slices.ContainsFunc(c.ballots, func(b *ballot) bool { return b.of == p }) {
			c.ballots = append(c.ballots, &ballot{p})
		}
	}
}

// abandon leaves a key to its lease. The caller holds the lock.
func (c *cluster) abandon(b *ballot) {
	if c.ballots[0] == b {
		c.vipOutages++
	}
	lease := b.of.vipLease
	b.of = nil
	expire := func() { c.ballots = slices.DeleteFunc(c.ballots, func(o *ballot) bool { return o == b }) }
	if lease == 0 {
		expire()
		return
	}
	time.AfterFunc(lease, func() { c.change(expire) })
}

// resignVIP deletes the key of a peer. If it still campaigns, it queues again at the end. The caller
// holds the lock.
func (c *cluster) resignVIP(p *peer) {
	c.ballots = slices.DeleteFunc(c.ballots, func(b *ballot) bool { return b.of == p })
}

// vipHolder returns the peer that has the VIP, or nil. The caller holds the lock.
func (c *cluster) vipHolder() *peer {
	if len(c.ballots) == 0 || !c.quorum() {
		return nil
	}
	return c.ballots[0].of
}

// refreshShared publishes the operator of each VIP, and the address on its holder. The caller holds the lock.
func (s *system) refreshShared(holds bool) {
	shared := s.node.currentNetwork().Shared
	operators := make([]string, 0, len(shared))
	for _, address := range shared {
		s.publishAddress(address, holds)
		link := address.TypedSpec().LinkName
		operators = append(operators, "vip/"+link)
		modify(s, network.NewOperatorSpec(network.NamespaceName, "vip/"+link), func(r *network.OperatorSpec) {
			*r.TypedSpec() = network.OperatorSpecSpec{
				Operator: network.OperatorVIP, LinkName: link, RequireUp: true, ConfigLayer: network.ConfigMachineConfiguration,
				VIP: network.VIPOperatorSpec{IP: address.TypedSpec().Address.Addr(), GratuitousARP: true},
			}
		})
	}
	s.keepOnly(network.NewOperatorSpec(network.NamespaceName, ""), operators)
}
