package sweep

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// routeTimeout is all that a sweep loses to a firewall that drops its packets to an API server.
const routeTimeout = 500 * time.Millisecond

// bypassEndpoint lists the Nodes at a control plane itself if the endpoint has failed. That tells a dead endpoint from a host
// without a route to Kubernetes. etcd must have been read, because an API server without a quorum lets its clients wait.
func (c *Cluster) bypassEndpoint(ctx context.Context) {
	if c.EndpointErr == nil {
		return
	}

	address := c.findOwnAPI()
	if address == "" || !acceptsConnections(ctx, address) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()

	api, err := kubernetes.Reach(ctx, c.kubeconfig, "https://"+address, 2*c.Timeout)
	if err != nil {
		return
	}

	nodes, err := api.Nodes(ctx)
	if err != nil {
		return
	}

	c.API = api
	c.Nodes, c.Listed, c.NodesErr = nodes, true, nil
	c.matchNodes()
}

// findOwnAPI returns the address of a working API server other than the endpoint, or "".
func (c *Cluster) findOwnAPI() string {
	i := slices.IndexFunc(c.Members, func(m *Member) bool {
		return m.Serves() && m.describe().ServesAPI() && c.HasLeader(m) && "https://"+kubernetes.OwnAPI(m.Host) != c.Endpoint
	})
	if i < 0 {
		return ""
	}

	return kubernetes.OwnAPI(c.Members[i].Host)
}

func acceptsConnections(ctx context.Context, address string) bool {
	dialer := net.Dialer{Timeout: routeTimeout}

	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}

	_ = conn.Close() // nothing was sent

	return true
}
