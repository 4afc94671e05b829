package host

import (
	"context"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/install"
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
	c := BMC(n)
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

// BMC describes the BMC of a node as the inventory does, without the password.
func BMC(n inventory.Node) bmc.Config {
	b := n.BMC
	c := bmc.Config{
		Address: b.Address, Username: b.Username, BasicAuth: b.BasicAuth, Insecure: b.Insecure, CAFile: b.CAFile, Fingerprint: b.Fingerprint,
		LegacyTLS: b.LegacyTLS, System: b.System, BootMode: b.BootMode, Boot: bmc.BootKind(b.Boot), IPMIPrivilege: b.IPMIPrivilege,
	}
	if n.Cluster != "" { // otherwise a flag has named the BMC
		c.PinCommand = advice.PinKeys(n.Cluster, n.Name).String()
	}
	switch {
	case b.PasswordEnv != "":
		c.PasswordSource = "the environment variable " + b.PasswordEnv
	case b.PasswordFile != "":
		c.PasswordSource = "the file " + b.PasswordFile
	case len(b.PasswordCommand) > 0:
		c.PasswordSource = "bmc.passwordCommand" // its arguments may be secret (I9)
	}
	if slow, err := time.ParseDuration(b.Timeout); err == nil { // the inventory has checked it
		c.Timeouts = c.Timeouts.Allowing(slow)
	}
	return c
}
