package talos

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// Platform is what the file of a running node needs besides its identity and versions.
type Platform struct {
	// Arch is amd64 or arm64.
	Arch string
	// Addresses are those of all links, with the lengths of their networks.
	Addresses []netip.Prefix
	// Gateways are those of the default routes, also from DHCP. The preferred one is first.
	Gateways []netip.Addr
}

// Platform reads the architecture, the addresses and the gateways of a configured node.
func (a Admin) Platform(ctx context.Context, host string) (Platform, error) {
	var p Platform
	err := a.call(ctx, host, func(ctx context.Context, c *session) error {
		answer, err := c.Version(ctx)
		if err != nil {
			return callError(ctx, "reading the architecture", host, err)
		}
		for _, message := range answer.GetMessages() {
			p.Arch = message.GetVersion().GetArch()
		}
		list, err := safe.StateListAll[*network.AddressStatus](ctx, c.State())
		if err != nil {
			return callError(ctx, "listing the addresses", host, err)
		}
		for r := range list.All() {
			p.Addresses = append(p.Addresses, r.TypedSpec().Address)
		}
		routes, err := safe.StateListAll[*network.RouteStatus](ctx, c.State())
		if err != nil {
			return unlessAbsent("the routes of "+host, err)
		}
		byMetric := func(a, b *network.RouteStatus) int {
			return cmp.Compare(a.TypedSpec().Priority, b.TypedSpec().Priority)
		}
		for _, r := range slices.SortedStableFunc(routes.All(), byMetric) {
			if route := r.TypedSpec(); route.Table == nethelpers.TableMain && route.Destination.Bits() <= 0 && route.Gateway.IsValid() {
				p.Gateways = append(p.Gateways, route.Gateway)
			}
		}
		return nil
	})
	return p, err
}
