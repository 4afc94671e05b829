package talos

import (
	"context"
	"slices"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// UnmanagedMTUs returns the MTU of each link for which no config, kernel argument or DHCP lease states one, so that Talos leaves it
// alone (syncLink in controllers/network/link_spec.go). A member of a bond has that of its bond. It needs the role os:admin.
func (a Admin) UnmanagedMTUs(ctx context.Context, host string) (map[string]uint32, error) {
	mtus := map[string]uint32{}

	err := a.call(ctx, host, func(ctx context.Context, c *session) error {
		specs, err := safe.StateListAll[*network.LinkSpec](ctx, c.State())
		if err != nil {
			return callError(ctx, "reading the settings of the links", host, err)
		}

		links, err := safe.StateListAll[*network.LinkStatus](ctx, c.State())
		if err != nil {
			return callError(ctx, "listing the links", host, err)
		}

		stated := map[string]bool{}
		for spec := range specs.All() {
			stated[spec.TypedSpec().Name] = spec.TypedSpec().MTU != 0
		}

		for link := range links.All() {
			name, status := link.Metadata().ID(), link.TypedSpec()
			aliases := slices.Collect(network.AllLinkNames(link))
			isStated := slices.ContainsFunc(aliases, func(alias string) bool { return stated[alias] })
			isBondMember := status.SlaveKind == network.LinkKindBond

			if isHostLink(status) && !isStated && !isBondMember {
				mtus[name] = status.MTU
			}
		}

		return nil
	})

	return mtus, err
}
