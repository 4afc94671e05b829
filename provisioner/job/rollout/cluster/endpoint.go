package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"sync"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// checkEndpoint returns an error if a node would get an endpoint at which the Kubernetes API does not answer. The trial
// cannot tell, because kubelets reach the API through KubePrism.
func (u *Upgrade) checkEndpoint(ctx context.Context, found compare.Node) error {
	if !slices.Contains(found.Breaks(), compare.BreaksEndpoint) {
		return nil
	}
	u.movesEndpoint.Store(true)
	_, err := u.apiAt(ctx, found.Whole.Endpoint())
	if err == nil || u.Request.NoDrain && !u.reachesAPI(ctx, found.Active.Endpoint()) { // only the nodes may have a route to it
		return nil
	}
	return fmt.Errorf("check its new endpoint: %w", err)
}

// reachesAPI reports whether this host reaches the Kubernetes API at all: at an endpoint, or at a control plane.
func (u *Upgrade) reachesAPI(ctx context.Context, endpoint string) bool {
	endpoints := []string{endpoint}
	if n, _, found := u.firstControlPlane(); found {
		endpoints = append(endpoints, "https://"+kubernetes.OwnAPI(n.IP))
	}
	return slices.ContainsFunc(endpoints, func(endpoint string) bool {
		_, err := u.apiAt(ctx, endpoint)
		return err == nil
	})
}

// firstControlPlane returns a member that the inventory makes a control plane, with its config.
func (u *Upgrade) firstControlPlane() (inventory.Node, machineconfig.Config, bool) {
	for _, n := range u.Live.Members() {
		if is, _ := u.source(u.Inventory).IsControlPlane(n); !is || n.IP == "" {
			continue
		}
		if config, ok, err := u.source(u.Inventory).Read(n); err == nil && ok {
			return n, config, true
		}
	}
	return inventory.Node{}, machineconfig.Config{}, false
}

// apiAt returns the Kubernetes API at an endpoint, if it answers there. A rollout asks each endpoint once: it restarts
// the API servers itself, and its gate watches them.
func (u *Upgrade) apiAt(ctx context.Context, endpoint string) (*kubernetes.Cluster, error) {
	reach, _ := u.endpoints.LoadOrStore(endpoint, sync.OnceValues(func() (*kubernetes.Cluster, error) {
		kubeconfig, err := u.Live.Kubeconfig(ctx)
		if err != nil {
			return nil, err
		}
		return kubernetes.Reach(ctx, kubeconfig, u.beforeMove(endpoint), u.Config.CallTimeout)
	}))
	return reach.(func() (*kubernetes.Cluster, error))() //nolint:forcetypeassert // the map contains nothing else
}

// beforeMove returns where an endpoint is now. If it is the new address of a node, it arrives with that node's config.
func (u *Upgrade) beforeMove(endpoint string) string {
	server, err := url.Parse(endpoint)
	if err != nil {
		return endpoint
	}
	listed := u.Live.Nodes()
	for _, located := range u.Live.Members() {
		arrives := func(n inventory.Node) bool { return n.Name == located.Name && sameAddress(n.IP, server.Hostname()) }
		if located.IP != "" && slices.ContainsFunc(listed, arrives) {
			server.Host = net.JoinHostPort(located.IP, cmp.Or(server.Port(), "443"))
		}
	}
	return server.String()
}

// followEndpoint returns the API at the inventory's endpoint instead of the current one, if a change of configs leads
// there. The old endpoint may be dead, which is why it is changed. In a run that continues, a control plane may name
// the new one while another still lacks the certificate for it.
func (u *Upgrade) followEndpoint(ctx context.Context, current *kubernetes.Cluster) *kubernetes.Cluster {
	if !u.kind().Configures || u.Kubeconfig != "" {
		return current
	}
	_, config, found := u.firstControlPlane()
	if !found || config.Endpoint() == current.Endpoint() && !u.Request.Continue {
		return current
	}
	next, err := u.apiAt(ctx, config.Endpoint())
	if err != nil {
		return current // checkEndpoint reports it
	}
	return next
}

// healthEndpoint returns the API that a control plane checks. "" is the endpoint in its config, which may be dead
// during a change of the endpoint, and may not have the right certificate yet.
func (u *Upgrade) healthEndpoint(host string) string {
	if u.movesEndpoint.Load() {
		return kubernetes.OwnAPI(host)
	}
	return ""
}
