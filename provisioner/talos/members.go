package talos

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/cluster"
)

// ClusterMember is a node that a cluster counts as one of its own.
type ClusterMember struct {
	Hostname  string
	Addresses []string
	// Role is "controlplane" or "worker", or "" if the list does not tell.
	Role string
}

// Members returns the cluster's own list of its nodes as this node knows it, sorted by name. It
// joins those of cluster discovery with the members of etcd. Either may be missing without an error:
// discovery can be off, and only a control plane with quorum lists etcd. So a node that is not in
// the list may still be a member. Discovery lists a node for half an hour after it has gone.
func (a Admin) Members(ctx context.Context, host string) ([]ClusterMember, error) {
	var members []ClusterMember
	err := a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		if members, err = readDiscovered(ctx, c); err != nil {
			return callError(ctx, "listing the cluster's members", host, err)
		}
		// Without a quorum, etcd does not answer at all.
		deadline, _ := ctx.Deadline()
		brief, cancel := context.WithTimeout(ctx, time.Until(deadline)/3)
		defer cancel()
		voters, _ := readMembers(brief, c)
		for _, m := range voters {
			members = withMember(members, m)
		}
		return nil
	})
	slices.SortFunc(members, func(a, b ClusterMember) int { return cmp.Compare(a.Hostname, b.Hostname) })
	return members, err
}

func readDiscovered(ctx context.Context, c *session) ([]ClusterMember, error) {
	list, err := safe.StateListAll[*cluster.Member](ctx, c.State())
	if err != nil {
		return nil, err
	}
	members := make([]ClusterMember, 0, list.Len())
	for r := range list.All() {
		spec := r.TypedSpec()
		m := ClusterMember{Hostname: spec.Hostname}
		for _, address := range spec.Addresses {
			m.Addresses = append(m.Addresses, address.String())
		}
		switch {
		case spec.MachineType.IsControlPlane():
			m.Role = machine.TypeControlPlane.String()
		case spec.MachineType == machine.TypeWorker:
			m.Role = machine.TypeWorker.String()
		}
		members = append(members, m)
	}
	return members, nil
}

// withMember adds a member of etcd to the list, or to the entry with its name or address.
func withMember(members []ClusterMember, etcd Member) []ClusterMember {
	i := slices.IndexFunc(members, func(m ClusterMember) bool {
		return etcd.Hostname != "" && m.Hostname == etcd.Hostname ||
			slices.ContainsFunc(m.Addresses, func(address string) bool { return slices.Contains(etcd.Addresses(), address) })
	})
	if i < 0 {
		i, members = len(members), append(members, ClusterMember{Hostname: etcd.Hostname})
	}
	members[i].Role = machine.TypeControlPlane.String()
	for _, address := range etcd.Addresses() {
		if !slices.Contains(members[i].Addresses, address) {
			members[i].Addresses = append(members[i].Addresses, address)
		}
	}
	return members
}

// Addresses returns the hosts of the member's peer URLs.
func (m Member) Addresses() (hosts []string) {
	for _, peer := range m.PeerURLs {
		if u, err := url.Parse(peer); err == nil && u.Hostname() != "" {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}

// Endpoints returns the endpoints and then the nodes of the talosconfig's context, each host once
// and without a port. It contacts nothing.
func (a Admin) Endpoints() []string {
	if a.Access == nil {
		return nil
	}
	return slices.Clone(a.Access.hosts)
}
