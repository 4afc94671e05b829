package host

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/safety/power"
)

// Client logs in to the BMC of a node. The client changes a machine only while the state permits it,
// because another controller may have taken over.
func (h *Host) Client(ctx context.Context, n inventory.Node) (*bmc.Client, error) {
	return h.ScanClient(ctx, n, false)
}

// ScanClient is Client with bmc.Config.ServersOnly.
func (h *Host) ScanClient(ctx context.Context, n inventory.Node, serversOnly bool) (*bmc.Client, error) {
	password, err := h.opts.Password(ctx, n.BMC)
	if err != nil {
		return nil, err
	}
	c := power.ConfigOf(n)
	c.ServersOnly = serversOnly
	c.Password, c.Expected, c.Log, c.OnRequest = password, n.Facts(), h.opts.Log, h.opts.Metrics.BMC
	c.Permit = func() error { return h.opts.Store.MayWork(n.ID()) }
	return h.opts.BMCs.Dial(ctx, c)
}

// dial is Client for the controller.
func (h *Host) dial(ctx context.Context, n inventory.Node) (install.BMC, error) {
	client, err := h.Client(ctx, n)
	if err != nil {
		return nil, err // not client, because a nil *bmc.Client in an interface is not nil
	}
	return client, nil
}
