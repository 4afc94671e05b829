package machineconfig

import (
	"fmt"
	"net/netip"
)

// EndpointError means that a control plane cannot hold the VIP that is its cluster's endpoint. The node itself would be reachable.
type EndpointError struct {
	VIP netip.Addr
	// Reason names the links that cannot be used.
	Reason string
}

func (e *EndpointError) Error() string {
	return fmt.Sprintf("no NIC can carry the VIP %s of the cluster's endpoint, because %s", e.VIP, e.Reason)
}
