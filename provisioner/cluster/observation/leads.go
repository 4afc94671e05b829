package observation

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Leads is what tells where a node may be. None of it is proof: whatever answers there must show that it is the node (I14).
type Leads struct {
	Node inventory.Node
	// Seen is where the caller has last met it.
	Seen []string
	// Known and Record are from the state, and Reported is from its BMC.
	Known    machines.Found
	Record   store.Node
	Reported identity.Facts
	// Leases has the addresses that our DHCP gave to each MAC, the latest first.
	Leases map[string][]netip.Addr
	Lists  Lists
}

// List returns each address once, the likeliest first: its ip, where it was last, its lease, and where its cluster lists it.
func (l Leads) List() (hosts []string) {
	lease := FindLease(l.Leases, l.Node, l.Record, l.Reported, l.Known.Facts)
	own := slices.Concat([]string{l.Node.IP}, l.Seen, []string{l.Record.Address, l.Known.Address, lease})

	for _, host := range slices.Concat(own, l.findListed(own)) {
		if host != "" && host != l.Node.VIP && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}

	return hosts
}

// mostPerUUID leaves room for the old Node of a machine that has got another name. More addresses mean that a vendor has
// given many boards one UUID.
const mostPerUUID = 8

// findListed returns the addresses of the entries that have the node's name, its UUID, or one of its own addresses.
func (l Leads) findListed(own []string) []string {
	hosts := slices.Clone(l.Lists.byName[l.Node.Name])

	for _, uuid := range []string{l.Node.UUID, l.Reported.UUID, l.Known.Facts.UUID} {
		if listed := l.Lists.byUUID[identity.NormalizeUUID(uuid)]; len(listed) <= mostPerUUID {
			hosts = append(hosts, listed...)
		}
	}

	for _, host := range own {
		hosts = append(hosts, l.Lists.byAddress[host]...)
	}

	return hosts
}

// Lists has the addresses that a cluster knows of its members. The zero value has none.
type Lists struct{ byName, byUUID, byAddress map[string][]string }

// IndexLists joins Talos' discovery and the Nodes, because either may be missing.
func IndexLists(discovered []talos.ClusterMember, nodes []Registration) Lists {
	l := Lists{byName: map[string][]string{}, byUUID: map[string][]string{}, byAddress: map[string][]string{}}

	for _, m := range discovered {
		l.add(Registration{ClusterMember: m})
	}
	for _, r := range nodes {
		l.add(r)
	}

	return l
}

func (l Lists) add(r Registration) {
	hostname, _, _ := strings.Cut(r.Hostname, ".")
	l.byName[hostname] = append(l.byName[hostname], r.Addresses...)

	if hostname != r.Hostname {
		l.byName[r.Hostname] = append(l.byName[r.Hostname], r.Addresses...)
	}
	if uuid := identity.NormalizeUUID(r.UUID); uuid != "" {
		l.byUUID[uuid] = append(l.byUUID[uuid], r.Addresses...)
	}

	for _, address := range r.Addresses {
		l.byAddress[address] = append(l.byAddress[address], r.Addresses...)
	}
}

// RegistrationsOf returns what Node objects tell about their machines.
func RegistrationsOf(objects []workloads.KubernetesNode) []Registration {
	all := make([]Registration, 0, len(objects))

	for _, o := range objects {
		listed := talos.ClusterMember{Hostname: o.Name, Addresses: o.Addresses}
		all = append(all, Registration{ClusterMember: listed, UUID: o.SystemUUID, Ready: o.Ready})
	}

	return all
}

// nodesTimeout limits the request for a cluster's Nodes, which gets no answer without a quorum.
const nodesTimeout = 5 * time.Second

// KubeconfigAPI is the part of the Talos API that leads to Kubernetes.
type KubeconfigAPI interface {
	Kubeconfig(ctx context.Context, host string) ([]byte, error)
}

// ListNodes is for Observer.Nodes. The kubeconfig is never stored (I9).
func ListNodes(ctx context.Context, admin KubeconfigAPI, controlPlane string) ([]Registration, error) {
	kubeconfig, err := admin.Kubeconfig(ctx, controlPlane)
	if err != nil {
		return nil, err
	}
	if err := kubernetes.SelfContained(kubeconfig); err != nil {
		return nil, err
	}

	api, err := kubernetes.Connect(kubeconfig, nodesTimeout)
	if err != nil {
		return nil, err
	}

	objects, err := api.Nodes(ctx)

	return RegistrationsOf(objects), err
}
