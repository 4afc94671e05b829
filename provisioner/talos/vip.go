package talos

import (
	"context"
	"net/netip"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// VIP is a virtual IP for which a control plane stands in the election.
type VIP struct {
	Address netip.Addr
	// Held means that the node has the address now.
	Held bool
}

// VIPs returns the virtual IPs in the node's config. It needs the role os:admin.
func (a Admin) VIPs(ctx context.Context, host string) ([]VIP, error) {
	var vips []VIP
	err := a.call(ctx, host, func(ctx context.Context, c *session) error {
		operators, err := safe.StateListAll[*network.OperatorSpec](ctx, c.State())
		if err != nil {
			return callError(ctx, "reading the VIPs", host, err)
		}
		addresses, err := safe.StateListAll[*network.AddressStatus](ctx, c.State())
		if err != nil {
			return callError(ctx, "reading the addresses", host, err)
		}
		for operator := range operators.All() {
			if spec := operator.TypedSpec(); spec.Operator == network.OperatorVIP {
				_, held := addresses.Find(func(r *network.AddressStatus) bool { return r.TypedSpec().Address.Addr() == spec.VIP.IP })
				vips = append(vips, VIP{Address: spec.VIP.IP, Held: held})
			}
		}
		return nil
	})
	return vips, err
}

// ResignVIPs makes the node pass its virtual IPs on to the next control plane, which VIPs shows a moment
// later. Talos has no call for that. But a holder resigns when the status of its API server goes, and a
// restart of the kubelet drops that status while the pods keep running (siderolabs/talos,
// controllers/network/operator/vip.go and controllers/k8s/kubelet_static_pod.go).
func (a Admin) ResignVIPs(ctx context.Context, host string) error { return a.RestartKubelet(ctx, host) }

// RestartKubelet restarts the service. The node's pods keep running.
func (a Admin) RestartKubelet(ctx context.Context, host string) error {
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		if _, err := c.ServiceRestart(ctx, string(Kubelet)); err != nil {
			return changeError(ctx, "restarting the kubelet", host, err)
		}
		return nil
	})
}
