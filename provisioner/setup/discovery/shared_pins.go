package discovery

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
)

// lookupTimeout limits the lookup of all names of a scan.
const lookupTimeout = 30 * time.Second

// SharePins gives each job without a pin of its own the key that any node has pinned at its address. So neither another system
// of that BMC, nor its IP address in place of its name, nor the reverse, makes a first contact.
func SharePins(ctx context.Context, jobs []Job, nodes []inventory.Node) {
	var (
		unpinned  []*Job
		endpoints []string
	)

	for i := range jobs {
		if j := &jobs[i]; j.Node == nil || j.BMC.Fingerprint == "" {
			unpinned = append(unpinned, j)
			endpoints = append(endpoints, j.Endpoint)
		}
	}

	owners := findPinOwners(nodes)
	if len(unpinned) == 0 || len(owners) == 0 {
		return
	}

	for endpoint := range owners {
		endpoints = append(endpoints, endpoint)
	}

	addAliases(owners, resolveNames(ctx, endpoints))

	for _, j := range unpinned {
		if owner := owners[j.Endpoint]; owner != nil {
			j.PinnedBy = owner
			j.Key = owner.BMC.Fingerprint
			j.Pin = j.Pin || !hasTrust(j.BMC)
		}
	}
}

// findPinOwners returns a pinned node for each endpoint that has one.
func findPinOwners(nodes []inventory.Node) map[string]*inventory.Node {
	owners := map[string]*inventory.Node{}

	for i, n := range nodes {
		if endpoint, err := Endpoint(n.BMC.Address, 443); err == nil && n.BMC.Fingerprint != "" && hasTLS(n.BMC.Address) {
			owners[endpoint] = &nodes[i]
		}
	}

	return owners
}

// addAliases joins names with their IP addresses, but not with each other, because a proxy has another key for each name.
func addAliases(owners map[string]*inventory.Node, addresses map[string][]string) {
	aliases := map[string]*inventory.Node{}

	for name, endpoints := range addresses {
		for _, endpoint := range endpoints {
			switch byName, byAddress := owners[name], owners[endpoint]; {
			case byName != nil && byAddress == nil:
				aliases[endpoint] = byName
			case byName == nil && byAddress != nil:
				aliases[name] = byAddress
			}
		}
	}

	for endpoint, owner := range aliases {
		owners[endpoint] = owner
	}
}

// resolveNames returns the endpoints with IP addresses for those with names.
func resolveNames(ctx context.Context, endpoints []string) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	var (
		mu    sync.Mutex
		group errgroup.Group
	)

	group.SetLimit(parallel)
	addresses := map[string][]string{}

	for _, endpoint := range slices.Compact(slices.Sorted(slices.Values(endpoints))) {
		if _, err := netip.ParseAddrPort(endpoint); err == nil {
			continue
		}

		group.Go(func() error {
			name, port, _ := net.SplitHostPort(endpoint)
			found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // a name without an address leads to no BMC

			mu.Lock()
			defer mu.Unlock()

			for _, ip := range found {
				addresses[endpoint] = append(addresses[endpoint], net.JoinHostPort(ip.Unmap().String(), port))
			}

			return nil
		})
	}

	_ = group.Wait() // the functions return no errors

	return addresses
}
