package observation

import (
	"cmp"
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

// rosterCache has the last roster of a cluster.
type rosterCache struct {
	turn chan struct{} // whoever has put a value into it may use the other fields
	read time.Time
	roster
}

// roster returns the members of a node's cluster.
func (o *Observer) roster(ctx context.Context, n inventory.Node) roster {
	lister := o.Admin(n)
	if lister == nil {
		return roster{}
	}
	o.mu.Lock()
	if o.rosters == nil {
		o.rosters = map[string]*rosterCache{}
	}
	cache := o.rosters[n.Cluster]
	if cache == nil {
		cache = &rosterCache{turn: make(chan struct{}, 1)}
		o.rosters[n.Cluster] = cache
	}
	o.mu.Unlock()
	select {
	case cache.turn <- struct{}{}:
		defer func() { <-cache.turn }()
	case <-ctx.Done():
		return roster{}
	}
	if time.Since(cache.read) >= rosterAge {
		next := o.identify(ctx, n, o.listMembers(ctx, n, lister, o.seeds(n.Cluster, lister)), cache.roster)
		if ctx.Err() != nil {
			return roster{}
		}
		cache.roster, cache.read = next, time.Now()
	}
	return cache.roster
}

// maxSeeds is how many nodes of the inventory are asked for the members, beside the endpoints.
const maxSeeds = 8

// seeds returns where a cluster is asked: at the endpoints of its talosconfig, and at some of its nodes,
// control planes first.
func (o *Observer) seeds(cluster string, lister Admin) []string {
	var first, rest []string
	for _, n := range o.Fleet.cluster(cluster) {
		switch host := cmp.Or(n.IP, o.Known.Find(n, identity.Facts{}).Address); {
		case host == "", Removed(o.Known, n):
		case o.PlannedRole(n) == ControlPlane:
			first = append(first, host)
		default:
			rest = append(rest, host)
		}
	}
	hosts := slices.Concat(first, rest)
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lister.Endpoints(), hosts[:min(len(hosts), maxSeeds)]))))
}

// listMembers joins the lists of all seeds that answer.
func (o *Observer) listMembers(ctx context.Context, n inventory.Node, lister Admin, seeds []string) []member {
	lists := make([][]talos.ClusterMember, len(seeds))
	_ = each(ctx, seeds, func(i int, host string) error { // the caller looks at ctx
		if o.probe(ctx, n, host).State == talos.Configured { // it gives up sooner
			lists[i], _ = lister.Members(ctx, host) // without an answer, the members stay unknown
		}
		return nil
	})
	var members []member
	listed := map[string]bool{}
	for _, one := range slices.Concat(lists...) {
		if m := (member{ClusterMember: one}); !listed[m.key()] {
			members, listed[m.key()] = append(members, m), true
		}
	}
	return members
}

// identify asks the members for their machines, except those that have answered for an earlier roster.
func (o *Observer) identify(ctx context.Context, n inventory.Node, members []member, earlier roster) roster {
	answered := map[string]member{}
	for _, m := range earlier.members {
		answered[m.key()] = m
	}
	candidates := make([]identity.Candidate, len(members))
	_ = each(ctx, members, func(i int, m member) error { // the caller looks at ctx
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
