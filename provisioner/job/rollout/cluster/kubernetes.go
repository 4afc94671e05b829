package cluster

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"net/url"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// ReachKubernetes connects to the Kubernetes API and adds it to the options. If the API cannot be reached, the plan
// says so, and ReachKubernetes returns no error.
func (u *Upgrade) ReachKubernetes(ctx context.Context, o *rollout.Options) error {
	u.API = u.Live.Clients.Kubernetes
	if u.API != nil {
		o.Kubernetes = u.API
		return nil
	}
	cluster, err := u.connect(ctx)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, kubernetes.ErrKubeconfig), errors.Is(err, observation.ErrForeignKubeconfig):
		return api.Invalid(err, "")
	case err != nil:
		o.Kubernetes = rollout.NoKubernetes(err)
		return nil // the plan reports it, with a hint
	}
	k := u.Upgrader(cluster)
	u.API = k
	o.Kubernetes, o.Locks = k, []rollout.Locker{k}
	o.APIHost = u.apiHost(ctx, cluster.Endpoint())
	return nil
}

// Upgrader returns what drains and locks the cluster, with the options of this request.
func (u *Upgrade) Upgrader(cluster *kubernetes.Cluster) kubernetes.Upgrader {
	// A hook may change the setting that keeps an operator from allowing an eviction.
	hasHooks := len(u.Config.Hooks) > 0 || len(u.Tree.Policy(u.Request.Cluster).Hooks) > 0

	return kubernetes.Upgrader{
		Cluster: cluster,
		Options: kubernetes.DrainOptions{Bare: u.Request.EvictBarePods, KeepEmptyDir: u.Request.KeepEmptyDir, AskOperators: !hasHooks, Retry: u.Config.Poll},
		Lease:   kubernetes.LockOptions{Duration: u.Config.LeaseDuration, Renew: u.Config.LeaseRenew, Lost: u.Lost},
	}
}

// connect returns the cluster's Kubernetes API. It tries again with each call until it has reached the API once.
func (u *Upgrade) connect(ctx context.Context) (*kubernetes.Cluster, error) {
	u.mu.Lock()
	known := u.kubernetes
	u.mu.Unlock()
	if known != nil {
		return known, nil
	}
	cluster, err := u.Live.Kubernetes(ctx)
	if err != nil {
		return nil, err
	}
	cluster = u.followEndpoint(ctx, cluster)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.kubernetes = cluster
	return cluster, nil
}

// apiHost returns the address of the node at which we reach the Kubernetes API. It is empty if that address belongs to
// no node, or if the API has several addresses.
func (u *Upgrade) apiHost(ctx context.Context, endpoint string) string {
	server, err := url.Parse(endpoint)
	if err != nil {
		return ""
	}
	addresses := []string{server.Hostname()}
	if net.ParseIP(server.Hostname()) == nil {
		ctx, cancel := context.WithTimeout(ctx, u.Config.CallTimeout)
		defer cancel()
		if addresses, err = net.DefaultResolver.LookupHost(ctx, server.Hostname()); err != nil || len(addresses) != 1 {
			return ""
		}
	}
	n, known := u.Live.FindMember(func(n inventory.Node) bool { return sameAddress(n.IP, addresses[0]) })
	if !known {
		return ""
	}
	return n.IP
}

func sameAddress(a, b string) bool {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	return errX == nil && errY == nil && x.Unmap() == y.Unmap()
}

// unreachableAPI is the components.API of a cluster that we cannot reach. Each method returns the reason.
type unreachableAPI struct{ err error }

func (a unreachableAPI) StaticPods(context.Context, string) (map[string]kubernetes.StaticPod, error) {
	return nil, a.err
}

func (a unreachableAPI) Deprecated(context.Context) ([]kubernetes.DeprecatedKind, error) {
	return nil, a.err
}

// SyncManifests lets a dry run find nothing, because the plan has its own finding about the API.
func (a unreachableAPI) SyncManifests(_ context.Context, _ []map[string]any, o kubernetes.SyncOptions, _ func(string)) error {
	if o.DryRun {
		return nil
	}

	return a.err
}

func (a unreachableAPI) RolledOut(context.Context, []map[string]any) error { return a.err }

// FindKubernetes is connect for a cluster that was not observed. It looks for the control planes only if none is at its ip.
func (u *Upgrade) FindKubernetes(ctx context.Context) (*kubernetes.Cluster, error) {
	if cluster, err := u.connect(ctx); err == nil {
		return cluster, nil
	}
	if err := u.Identify(ctx); err != nil {
		return nil, err
	}
	return u.connect(ctx)
}
