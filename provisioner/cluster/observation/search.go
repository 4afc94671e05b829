package observation

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// sighting is what answers at one address.
type sighting struct {
	host    string
	probe   talos.Observation
	running talos.Running
	// foreign means that neither the address nor a value of the board there is the node's.
	foreign bool
}

// facts returns what the machine there says about itself.
func (s sighting) facts() identity.Facts {
	if s.probe.State == talos.Maintenance {
		return s.probe.Facts
	}
	return s.running.Facts
}

// shows reports whether the machine there is the board with some facts.
func (s sighting) shows(facts ...identity.Facts) bool {
	key, agrees, _ := identity.Compare(facts, s.facts())
	return agrees && key.OfOneNode()
}

// ask adds to seen what answers at the addresses that it does not have yet.
func (o *Observer) ask(ctx context.Context, n inventory.Node, seen []sighting, hosts ...string) []sighting {
	before := len(seen)
	for _, host := range hosts {
		if host != "" && !slices.ContainsFunc(seen, func(s sighting) bool { return s.host == host }) {
			seen = append(seen, sighting{host: host})
		}
	}
	_ = each(ctx, seen[before:], func(i int, s sighting) error { // Observe reports the end of ctx
		seen[before+i] = o.identifyAt(ctx, n, s.host, o.probe(ctx, n, s.host))
		return nil
	})
	return seen
}

// identifyAt adds what a configured Talos says about itself to the result of a probe.
func (o *Observer) identifyAt(ctx context.Context, n inventory.Node, host string, probe talos.Observation) sighting {
	s := sighting{host: host, probe: probe}
	if probe.State != talos.Configured {
		return s
	}

	if admin := o.Admin(n); admin != nil {
		s.running = o.inspect(ctx, admin, host)
	}

	return s
}

// probe offers the credentials of a node's cluster, so that a configured node is asked over the probe's connection. It
// waits only once for a silent host, also for one that accepts the connection and then says nothing.
func (o *Observer) probe(ctx context.Context, n inventory.Node, host string) talos.Observation {
	client, _ := o.Admin(n).(talos.Admin) // a simulated one has no connections

	seen := talos.Observation{Host: host}

	_, err := memo.Dial(ctx, net.JoinHostPort(host, "probe"), func() (struct{}, error) {
		if seen = o.Probe(talos.Offer(ctx, client.Access), host); seen.State != talos.Unreachable {
			return struct{}{}, nil
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return struct{}{}, ctx.Err()
		}

		return struct{}{}, seen.Err
	})
	seen.Err = cmp.Or(seen.Err, err)

	return seen
}

// inspect is for a host that has just answered a probe, so a timeout is more likely the load of this host or of the network.
func (o *Observer) inspect(ctx context.Context, admin Admin, host string) talos.Running {
	running := admin.Inspect(ctx, host)
	for try := 0; try < o.Retries && running.Unanswered() && ctx.Err() == nil; try++ {
		memo.Forget(ctx, host)
		running = admin.Inspect(ctx, host)
	}
	return running
}

// search looks for a machine that is not at its ip. It asks at its Leads and at the addresses of its machine
// config. Last it asks all members of its cluster for their machines.
func (o *Observer) search(ctx context.Context, m *Machine, t Target, seen []sighting) []sighting {
	n := m.Node
	found := func() bool {
		return slices.ContainsFunc(seen, func(s sighting) bool {
			return s.shows(n.Facts(), m.Facts) || s.host == n.IP && s.isBy(n.Facts(), m.Facts)
		})
	}
	if found() {
		return seen
	}
	leads := o.leadsOf(m, t.Hosts...)
	seen = o.ask(ctx, n, seen, leads.List()...)
	if found() || m.Powered() == No && !t.Loss && !o.unfinished(n) { // only its cluster can tell that such a node is no member
		return seen
	}
	if t.Loss {
		if seen = append(seen, o.askChassis(ctx, m)...); found() {
			return seen
		}
	}
	if config, has := o.Config(n); has {
		var hosts []string
		for _, address := range config.Addresses() {
			hosts = append(hosts, address.String())
		}
		if seen = o.ask(ctx, n, seen, hosts...); found() {
			return seen
		}
	}
	leads.Lists = o.readLists(ctx, n)
	if seen = o.askListed(ctx, m, seen, leads.List()); found() {
		m.Listed = Yes
		return seen
	}
	roster := o.roster(ctx, n)
	m.Listed, m.Role = roster.lists(m)
	own := len(seen)
	seen = o.ask(ctx, n, seen, slices.Concat(roster.hostsOf(n.Facts(), m.Facts, m.Known.Facts), roster.hostsNamed(n.Name))...)
	for i := own; i < len(seen); i++ {
		seen[i].foreign = !seen[i].shows(n.Facts(), m.Facts)
	}
	return seen
}

// askListed adds only the answers that may be the machine's. Its cluster's lists may be old, or mean another of that name.
func (o *Observer) askListed(ctx context.Context, m *Machine, seen []sighting, hosts []string) []sighting {
	n := m.Node
	asked := o.ask(ctx, n, slices.Clone(seen), hosts...)

	for _, s := range asked[len(seen):] {
		s.foreign = !s.shows(n.Facts(), m.Facts)

		if !s.foreign || s.shows(m.Known.Facts) || o.Fleet.IsNode(n, s.facts()) {
			seen = append(seen, s)
		}
	}

	return seen
}

// isBy reports whether the machine there agrees with some facts, if only in the serial of a chassis.
func (s sighting) isBy(facts ...identity.Facts) bool {
	_, agrees, _ := identity.Compare(facts, s.facts())
	return agrees
}

// leaseAge is how long the leases are kept, because reading all of them for each node would be slow.
const leaseAge = time.Second

func (o *Observer) readLeases() map[string][]netip.Addr {
	if o.Leases == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.leased) >= leaseAge {
		o.leases, o.leased = o.Leases(), time.Now()
	}
	return o.leases
}

// FindLease returns the latest address that our DHCP gave to a card of a node, or "". The card that it has booted from comes first.
func FindLease(leases map[string][]netip.Addr, n inventory.Node, record store.Node, reported ...identity.Facts) string {
	macs := slices.Concat([]string{record.BootMAC}, n.MACs)
	for _, facts := range reported {
		macs = append(macs, facts.MACs...)
	}

	for _, mac := range macs {
		if ips := leases[identity.NormalizeMAC(mac)]; len(ips) > 0 {
			return ips[0].String()
		}
	}

	return ""
}
