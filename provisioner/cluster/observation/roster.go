package observation

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

// roster is a cluster's own list of its members. It is empty if nobody could tell it.
type roster struct {
	members []member
	// index has the facts of the members, in the same order.
	index *identity.Index
}

// member is a member of a cluster. The list does not say which machine it is, so the member is asked.
type member struct {
	talos.ClusterMember
	// host is where it has answered with facts, or "".
	host  string
	facts identity.Facts
}

func (m member) key() string { return m.Hostname + " " + strings.Join(m.Addresses, " ") }

// is reports whether the member has the name of a node, or one of some addresses.
func (m member) is(name string, hosts ...string) bool {
	hostname, _, _ := strings.Cut(m.Hostname, ".")
	return hostname == name || slices.ContainsFunc(hosts, func(host string) bool { return host != "" && slices.Contains(m.Addresses, host) })
}

// IsListed reports whether a cluster's own list has a member with the name of a node, or with one of some addresses.
func IsListed(members []talos.ClusterMember, name string, hosts ...string) bool {
	return slices.ContainsFunc(members, func(m talos.ClusterMember) bool { return member{ClusterMember: m}.is(name, hosts...) })
}

// lists reports whether the cluster has a member that may be the machine, and in which role.
func (r roster) lists(m *Machine) (Answer, Role) {
	if len(r.members) == 0 {
		return Unknown, UnknownRole
	}
	for _, candidate := range r.members {
		if !candidate.is(m.Node.Name, m.Node.IP, m.Known.Address) {
			continue
		}
		if key, agrees, _ := identity.Compare([]identity.Facts{m.Node.Facts(), m.Facts}, candidate.facts); agrees || key == "" {
			return Yes, parseRole(candidate.Role)
		}
	}
	return No, UnknownRole
}

// hostsOf returns the addresses of the members that have a value of a machine.
func (r roster) hostsOf(facts ...identity.Facts) (hosts []string) {
	if r.index == nil {
		return nil
	}
	for _, f := range facts {
		for _, i := range r.index.Sharing(f) {
			hosts = append(hosts, r.members[i].host)
		}
	}
	return hosts
}

// hostsNamed returns the addresses of the members that have the name of a node.
func (r roster) hostsNamed(name string) (hosts []string) {
	for _, m := range r.members {
		if m.is(name) {
			hosts = append(hosts, m.host)
		}
	}
	return hosts
}

// rosterAge is how long a list of members is used. All machines of a run share it, and it only says
// where to ask.
const rosterAge = 15 * time.Second

// rosterCache has the last lists and the last roster of a cluster.
type rosterCache struct {
	turn chan struct{} // whoever has put a value into it may use the other fields
	read time.Time
	roster

	listed     time.Time
	discovered []talos.ClusterMember
	lists      Lists
}

// lockCache returns nil if ctx ends first.
func (o *Observer) lockCache(ctx context.Context, cluster string) (_ *rosterCache, release func()) {
	o.mu.Lock()
	if o.rosters == nil {
		o.rosters = map[string]*rosterCache{}
	}
	cache := o.rosters[cluster]
	if cache == nil {
		cache = &rosterCache{turn: make(chan struct{}, 1)}
		o.rosters[cluster] = cache
	}
	o.mu.Unlock()
	select {
	case cache.turn <- struct{}{}:
		return cache, func() { <-cache.turn }
	case <-ctx.Done():
		return nil, nil
	}
}

// roster returns the members of a node's cluster.
func (o *Observer) roster(ctx context.Context, n inventory.Node) roster {
	lister := o.Admin(n)
	if lister == nil {
		return roster{}
	}
	cache, release := o.lockCache(ctx, n.Cluster)
	if cache == nil {
		return roster{}
	}
	defer release()
	if time.Since(cache.read) >= rosterAge {
		discovered := cache.discovered
		if time.Since(cache.listed) >= rosterAge {
			discovered = o.listMembers(ctx, n, lister, func(string) {})
		}
		next := o.identify(ctx, n, discovered, cache.roster)
		if ctx.Err() != nil {
			return roster{}
		}
		cache.roster, cache.read = next, time.Now()
	}
	return cache.roster
}

// identify asks the members for their machines, except those that have answered for an earlier roster.
func (o *Observer) identify(ctx context.Context, n inventory.Node, listed []talos.ClusterMember, earlier roster) roster {
	answered := map[string]member{}
	for _, m := range earlier.members {
		answered[m.key()] = m
	}
	members := make([]member, len(listed))
	candidates := make([]identity.Candidate, len(listed))
	_ = each(ctx, listed, func(i int, one talos.ClusterMember) error { // the caller looks at ctx
		m := member{ClusterMember: one}
		if m.host, m.facts = answered[m.key()].host, answered[m.key()].facts; m.host == "" {
			addresses := slices.DeleteFunc(slices.Clone(m.Addresses), func(a string) bool { return a == n.VIP })
			seen := o.ask(ctx, n, nil, addresses...)
			if at := slices.IndexFunc(seen, func(s sighting) bool { return s.running.Reached }); at >= 0 {
				m.host, m.facts = seen[at].host, seen[at].facts()
			}
		}
		members[i], candidates[i] = m, identity.Candidate{Name: m.key(), Facts: []identity.Facts{m.facts}}
		return nil
	})
	return roster{members: members, index: identity.NewIndex(candidates)}
}

// Stranger is a member that its cluster lists, and that the inventory lacks.
type Stranger struct {
	Hostname  string
	Addresses []string
}

func (s Stranger) String() string {
	return strings.TrimSpace(s.Hostname + " " + strings.Join(s.Addresses, " "))
}

// Name returns its hostname, or else its first address.
func (s Stranger) Name() string {
	if s.Hostname == "" && len(s.Addresses) > 0 {
		return s.Addresses[0]
	}
	return s.Hostname
}

// StrangeControlPlane returns a control plane that a node's cluster lists and the inventory does not have.
func (o *Observer) StrangeControlPlane(ctx context.Context, n inventory.Node) (_ Stranger, found bool) {
	nodes := o.Fleet.cluster(n.Cluster)
	for _, m := range o.roster(ctx, n).members {
		known := o.Fleet.Match(m.facts).Outcome != identity.Nobody || slices.ContainsFunc(nodes, func(n inventory.Node) bool { return m.is(n.Name, n.IP) })
		if parseRole(m.Role) == ControlPlane && !known {
			return Stranger{Hostname: m.Hostname, Addresses: m.Addresses}, true
		}
	}
	return Stranger{}, false
}

// Workers counts the nodes of a cluster that the inventory does not call control planes.
func (o *Observer) Workers(cluster string) (count int) {
	for _, n := range o.Fleet.cluster(cluster) {
		if o.PlannedRole(n) != ControlPlane {
			count++
		}
	}
	return count
}
