package talos

import (
	"context"
	"net/netip"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// Platform is what the file of a running node needs besides its identity and versions.
type Platform struct {
	// Arch is amd64 or arm64.
	Arch string
	// Addresses are those of all links, with the lengths of their networks.
	Addresses []netip.Prefix
}

// Platform reads the architecture and the addresses of a configured node.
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
		list, err := safe.StateListAll[*network.AddressStatus](ctx, c.COSI)
		if err != nil {
			return callError(ctx, "listing the addresses", host, err)
		}
		for r := range list.All() {
			p.Addresses = append(p.Addresses, r.TypedSpec().Address)
		}
		return nil
	})
	return p, err
}
