package talos

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	sideronet "github.com/siderolabs/net"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// readKubeletStart finds a kubelet that is older than its spec. The keys of a change cannot tell whether a restart is due,
// because a new value may lead to the same spec (controllers/k8s/kubelet_service.go).
func (e *Effects) readKubeletStart(ctx context.Context, c *session) error {
	spec, err := safe.StateGetByID[*k8s.KubeletSpec](ctx, c.State(), k8s.KubeletID)
	if err != nil {
		return unlessAbsent("the kubelet spec", err)
	}
	services, err := c.ServiceInfo(ctx, string(Kubelet))
	if err != nil {
		return unlessAbsent("the kubelet service", err)
	}
	var started time.Time
	for _, s := range services {
		for _, event := range s.Service.GetEvents().GetEvents() {
			if strings.HasPrefix(event.GetMsg(), "Started task") {
				started = event.GetTs().AsTime()
			}
		}
	}
	if !started.IsZero() && started.Before(spec.Metadata().Updated()) {
		e.StaleKubelet = "its kubelet has not restarted with the new config"
	}
	return nil
}

// readNodeIP repeats Talos' choice of the kubelet's address. If there is none, Talos only logs a warning, and keeps the
// old kubelet until the next boot (controllers/k8s/nodeip.go).
func (e *Effects) readNodeIP(ctx context.Context, c *session) error {
	filter, err := safe.StateGetByID[*k8s.NodeIPConfig](ctx, c.State(), k8s.KubeletID)
	if err != nil {
		return unlessAbsent("the node IP config", err)
	}
	addresses, err := safe.StateGetByID[*network.NodeAddress](ctx, c.State(), network.FilteredNodeAddressID(network.NodeAddressRoutedID, k8s.NodeAddressFilterNoK8s))
	if err != nil {
		return unlessAbsent("the node addresses", err)
	}
	subnets := slices.Clone(filter.TypedSpec().ValidSubnets)
	for _, subnet := range filter.TypedSpec().ExcludeSubnets {
		subnets = append(subnets, "!"+subnet)
	}
	if chosen, err := sideronet.FilterIPs(addresses.TypedSpec().IPs(), subnets); err == nil && len(chosen) == 0 {
		e.StaleKubelet = "Talos finds no suitable node IP, so its kubelet would not start after a reboot: check nodeIP.validSubnets, and the pod and service subnets"
	}
	return nil
}
