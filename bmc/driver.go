package bmc

import (
	"context"
	"time"

	"github.com/stmcginnis/gofish/schemas"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// driver is the protocol of a Client. The Client keeps what all protocols share: the limits for a BMC
// (I10), the time limits, the wait for a power state, and the form of errors. Every driver describes
// its machine in the terms of Redfish.
type driver interface {
	// greet asks without an account whether the BMC is there. Its clock may be zero.
	greet(ctx context.Context) (clock time.Time, err error)
	connect(ctx context.Context) error
	// logout is called with the gate held.
	logout(ctx context.Context) error

	systems(ctx context.Context) ([]string, error)
	// system reads the machine, at least its power state.
	system(ctx context.Context) (*machine, *systemDocument, error)
	identify(ctx context.Context) (Identity, error)
	examine(ctx context.Context, q bmcreport.Query) (bmcreport.Reading, error)
	consoles(ctx context.Context) ([]Console, error)

	override(ctx context.Context) (BootOverride, error)
	arm(ctx context.Context, want aim, r BootRequest) (BootOverride, error)
	disarm(ctx context.Context) error
	// button returns what sends one of these resets, the best first, to reach a state.
	button(kinds []schemas.ResetType, want PowerState) button
}

// button sends one reset. yes means that the BMC accepted it, or may have.
type button interface {
	press(ctx context.Context, sys *systemDocument) (yes bool, err error)
}

// redfish is the driver for addresses with https://.
type redfish struct{ *Client }

func (c redfish) button(kinds []schemas.ResetType, want PowerState) button {
	return &presser{c: c.Client, kinds: kinds, want: want}
}

func (c *Client) system(ctx context.Context) (*machine, *systemDocument, error) {
	return c.driver.system(ctx)
}
