package observation

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Membership is the place of a machine in a running cluster. It is zero if none was found.
type Membership struct {
	Cluster string
	// Name is that of its Node or its etcd member.
	Name string
	Role Role
}

// InOtherCluster reports whether the machine is a member of another cluster than the one that has its file.
func (m *Machine) InOtherCluster() bool {
	return m.Membership.Cluster != "" && m.Membership.Cluster != m.Node.Cluster
}

// Registration is a Kubernetes Node or an etcd member. Only a removal ends it, whereas Talos' discovery forgets a member
// that is off after half an hour, and lists one that was removed while it was dead for just as long.
type Registration struct {
	talos.ClusterMember
	// UUID is that of its machine, or "".
	UUID  string
	Ready bool
}

// findMembership asks the running clusters about a machine that its own cluster's credentials do not reach.
func (o *Observer) findMembership(ctx context.Context, m *Machine, t Target) Membership {
	switch {
	case m.System == Unproven && m.Running.WrongPKI && (t.Loss || !m.Known.InstalledInCluster()):
		return o.findAcceptingCluster(ctx, m)
	case m.System != Silent || !t.Membership || m.wasSeenWiped():
		return Membership{}
	}

	hasMoved := m.Known.Cluster != m.Node.Cluster && m.Known.Removed.IsZero()
	if former, exists := o.Fleet.findFirstOf(m.Known.Cluster); hasMoved && exists {
		if found := o.findListing(ctx, m, former, m.Known.Node); found.Cluster != "" {
			return found
		}
	}
	if m.Known.Installed() != "" { // the state protects it already
		return Membership{}
	}
	if found := o.findListing(ctx, m, m.Node, m.Node.Name); found.Cluster != "" {
		return found
	}
	return o.findListingElsewhere(ctx, m)
}

// findListingElsewhere looks for the UUID of a machine that no job has worked on in the other clusters, because its file may
// have moved. They are asked at the same time, since each that is off takes a timeout.
func (o *Observer) findListingElsewhere(ctx context.Context, m *Machine) Membership {
	if m.Known.HasBeenInstalled() || !m.Known.Seen.IsZero() {
		return Membership{}
	}

	others := slices.DeleteFunc(o.Fleet.firstOfEachCluster(), func(n inventory.Node) bool { return n.Cluster == m.Node.Cluster })
	found := make([]Membership, len(others))

	var asking sync.WaitGroup
	for i, other := range others {
		asking.Go(func() {
			for _, r := range o.registrations(ctx, other) {
				if o.hasUUIDOf(r, m) {
					found[i] = Membership{Cluster: other.Cluster, Name: r.Hostname, Role: parseRole(r.Role)}
				}
			}
		})
	}
	asking.Wait()

	return cmp.Or(found...)
}

// hasUUIDOf is false for a member that works, because some vendors give many boards one UUID.
func (o *Observer) hasUUIDOf(r Registration, m *Machine) bool {
	facts := identity.Facts{UUID: r.UUID}
	_, agrees, _ := identity.Compare([]identity.Facts{m.Node.Facts(), m.Facts}, facts)

	return agrees && !r.Ready && o.Fleet.IsNode(m.Node, facts)
}

// wasSeenWiped reports whether a run has ended the installation of a machine that stays in its cluster's lists, as after
// the swap of its system disk.
func (m *Machine) wasSeenWiped() bool {
	wiped := m.Known.WasInstalled || m.Record.Reinstall && m.Record.SeenInMaintenance
	return wiped && m.Known.Installed() == "" && m.Known.Removed.IsZero()
}

// findAcceptingCluster tries the credentials of the other clusters on a machine that rejects those of its own.
func (o *Observer) findAcceptingCluster(ctx context.Context, m *Machine) Membership {
	for _, other := range o.Fleet.firstOfEachCluster() {
		if other.Cluster == m.Node.Cluster {
			continue
		}
		admin := o.Admin(other)
		if admin == nil {
			continue
		}

		seen := sighting{host: m.Host, probe: m.Probe, running: admin.Inspect(ctx, m.Host)}
		// Without its BMC's report, only its ip tells a board from the others of its chassis.
		isOwn := o.Fleet.IsNode(m.Node, seen.facts()) || m.Host == m.Node.IP && o.another(m, seen) == ""
		if seen.running.Reached && isOwn {
			name := cmp.Or(seen.running.Kubernetes.Name, seen.running.Hostname)
			return Membership{Cluster: other.Cluster, Name: name, Role: parseRole(seen.running.Role)}
		}
	}
	return Membership{}
}

// findListing looks for a silent machine, which had a name there, in the cluster of a node.
func (o *Observer) findListing(ctx context.Context, m *Machine, of inventory.Node, name string) Membership {
	for _, r := range o.registrations(ctx, of) {
		if o.isRegistrationOf(r, m, name) {
			return Membership{Cluster: of.Cluster, Name: r.Hostname, Role: parseRole(r.Role)}
		}
	}
	return Membership{}
}

func (o *Observer) isRegistrationOf(r Registration, m *Machine, name string) bool {
	listed, facts := member{ClusterMember: r.ClusterMember}, identity.Facts{UUID: r.UUID}
	key, agrees, _ := identity.Compare([]identity.Facts{m.Node.Facts(), m.Facts}, facts)
	isOtherBoard := key != "" && !agrees

	switch {
	case isOtherBoard: // the disks may have got a new mainboard
		isKnownElsewhere := !o.Known.Find(inventory.Node{}, facts).New
		return listed.is(name) && !r.Ready && !isKnownElsewhere
	case listed.is(name, m.Node.IP, m.Known.Address):
		return true
	}
	return o.hasUUIDOf(r, m)
}

// registrationCache has the registrations of a cluster once read is closed.
type registrationCache struct {
	read chan struct{}
	all  []Registration
}

// registrations reads those of a node's cluster once for each Observer.
func (o *Observer) registrations(ctx context.Context, n inventory.Node) []Registration {
	stored, begun := o.registered.LoadOrStore(n.Cluster, &registrationCache{read: make(chan struct{})})
	cache := stored.(*registrationCache)
	if !begun {
		cache.all = o.readRegistrations(ctx, n)
		close(cache.read)
	}

	<-cache.read
	return cache.all
}

// readRegistrations falls back on the roster if Kubernetes or etcd does not answer.
func (o *Observer) readRegistrations(ctx context.Context, n inventory.Node) []Registration {
	members := o.roster(ctx, n).members
	serves := func(m member) bool { return m.host != "" && parseRole(m.Role) == ControlPlane }
	if i := slices.IndexFunc(members, serves); i >= 0 && o.Nodes != nil {
		if all, err := o.askControlPlane(ctx, n, members[i].host); err == nil {
			return all
		}
	}

	all := make([]Registration, 0, len(members))
	for _, m := range members {
		all = append(all, Registration{ClusterMember: m.ClusterMember, UUID: m.facts.UUID, Ready: m.host != ""})
	}
	return all
}

// askControlPlane returns the Nodes, and the etcd members that have none.
func (o *Observer) askControlPlane(ctx context.Context, n inventory.Node, host string) ([]Registration, error) {
	ctx, cancel := context.WithTimeout(ctx, etcdCall)
	defer cancel()

	all, err := o.Nodes(ctx, n, host)
	if err != nil {
		return nil, err
	}
	voters, err := o.Admin(n).EtcdMembers(ctx, host)
	if err != nil {
		return nil, err
	}

	for _, voter := range voters {
		if !slices.ContainsFunc(all, func(r Registration) bool { return r.Hostname == voter.Hostname }) {
			listed := talos.ClusterMember{Hostname: voter.Hostname, Addresses: voter.Addresses(), Role: string(ControlPlane)}
			all = append(all, Registration{ClusterMember: listed})
		}
	}
	return all, nil
}
