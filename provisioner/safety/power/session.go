// Package power is the one place that opens the BMC or the outlet of a node in order to change its machine. A session
// changes nothing unless the machine is the node's (I1), and arms it or switches it off only with a
// permit for that machine (I15).
package power

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
)

// Client is a login at a BMC. *bmc.Client implements it.
type Client interface {
	Identify(ctx context.Context) (bmc.Identity, error)
	Arm(ctx context.Context, r bmc.BootRequest) (bmc.BootOverride, error)
	Disarm(ctx context.Context) error
	BootOverride(ctx context.Context) (bmc.BootOverride, error)
	PowerOff(ctx context.Context) error
	PowerOn(ctx context.Context) error
	Close(ctx context.Context) error
}

// cycler is a Client with the orders that a run does not need.
type cycler interface {
	PowerOffGracefully(ctx context.Context, patience time.Duration) error
	PowerCycle(ctx context.Context) error
}

var _ cycler = (*bmc.Client)(nil)

// recorder is a Client that can record the serial console.
type recorder interface {
	RecordConsole(ctx context.Context) (stop func())
}

var _ recorder = (*bmc.Client)(nil)

// BMCs opens the BMCs of a fleet.
type BMCs struct {
	Fleet *observation.Fleet
	Dial  func(context.Context, inventory.Node) (Client, error)
}

// Session is a login at the BMC of one node.
type Session struct {
	// Identity is what the BMC reported when the session began.
	Identity bmc.Identity

	client Client
	node   inventory.Node
	fleet  *observation.Fleet

	sawNoUpdate      time.Time
	interruptsUpdate bool
}

// Connect returns the driver of a node's machine, which the caller closes. It does not find out which machine
// that is, so only a Session may change it (I1).
func (b BMCs) Connect(ctx context.Context, n inventory.Node) (Client, error) {
	if n.BMC.Address == "" {
		return manual{}, nil
	}
	return b.Dial(ctx, n)
}

// Open logs in and asks for the machine. The caller closes the session. A node without a name stands for
// a BMC that the inventory does not have.
func (b BMCs) Open(ctx context.Context, n inventory.Node) (*Session, error) {
	client, err := b.Connect(ctx, n)
	if err != nil {
		return nil, err
	}
	id, err := client.Identify(ctx)
	if err != nil {
		_ = client.Close(ctx) // the first error says more
		return nil, err
	}
	b.Fleet.Learn(n.ID(), id.Facts)
	return &Session{Identity: id, client: client, node: n, fleet: b.Fleet}, nil
}

// Identify asks for the machine of a node, in a session of its own.
func (b BMCs) Identify(ctx context.Context, n inventory.Node) (bmc.Identity, error) {
	s, err := b.Open(ctx, n)
	if err != nil {
		return bmc.Identity{}, err
	}
	return s.Identity, s.Close(ctx)
}

// Identified returns Identity, so that an observation needs no login of its own.
func (s *Session) Identified(context.Context, inventory.Node) (bmc.Identity, error) {
	return s.Identity, nil
}

// Verify returns a preflight.Refusal if the machine is not the node's.
func (s *Session) Verify() error {
	if s.node.Name == "" {
		return nil
	}
	if _, err := s.fleet.Verify(s.node, s.Identity.Facts); err != nil {
		_, refusals := preflight.Check(&observation.Machine{Conflict: err.Error()}, preflight.Adopt, preflight.Consent{})
		return refusals[0]
	}
	return nil
}

// permitted returns an error unless a permit covers an effect on the machine of this session (I14).
func (s *Session) permitted(permit preflight.Permit, effect preflight.Effect) error {
	if err := permit.Covers(effect); err != nil {
		return err
	}
	if m := permit.Machine(); m.Node.ID() != s.node.ID() || m.BMCErr != nil || !reflect.DeepEqual(m.BMC.Facts, s.Identity.Facts) {
		return fmt.Errorf("%s the machine behind %s: %w, but for another machine; retry", effect, s.node.BMC.Address, preflight.ErrNoPermit)
	}
	return s.Verify()
}

// Arm sets a one-time boot and reads it back.
func (s *Session) Arm(ctx context.Context, permit preflight.Permit, r bmc.BootRequest) (bmc.BootOverride, error) {
	if err := s.permitted(permit, preflight.Arm); err != nil {
		return bmc.BootOverride{}, err
	}
	return s.client.Arm(ctx, r)
}

// PowerOff cuts the power.
func (s *Session) PowerOff(ctx context.Context, permit preflight.Permit) error {
	if err := cmp.Or(MaySwitchOff(s.node), s.permitCut(ctx, permit)); err != nil {
		return err
	}
	return s.client.PowerOff(ctx)
}

// permitCut stands before every order that ends what runs on the machine.
func (s *Session) permitCut(ctx context.Context, permit preflight.Permit) error {
	if err := s.permitted(permit, preflight.PowerOff); err != nil {
		return err
	}

	return s.RefuseUpdate(ctx)
}

// ShutDown gives the operating system the time grace, and then cuts the power.
func (s *Session) ShutDown(ctx context.Context, permit preflight.Permit, grace time.Duration) error {
	client, err := s.cycler(ctx, permit)
	if err != nil {
		return err
	}
	return client.PowerOffGracefully(ctx, grace)
}

// PowerCycle switches the machine off like ShutDown, and on again. Without grace, a machine that must
// never be off is restarted instead.
func (s *Session) PowerCycle(ctx context.Context, permit preflight.Permit, grace time.Duration) error {
	if s.node.BMC.NeverOff && grace <= 0 {
		return s.Restart(ctx, permit)
	}
	client, err := s.cycler(ctx, permit)
	if err == nil && grace > 0 {
		err = client.PowerOffGracefully(ctx, grace)
	}
	if err != nil {
		return err
	}
	return client.PowerCycle(ctx)
}

func (s *Session) cycler(ctx context.Context, permit preflight.Permit) (cycler, error) {
	client, can := s.client.(cycler)
	if !can {
		return nil, fmt.Errorf("shut down or power cycle the machine behind %s: %w", s.node.BMC.Address, errors.ErrUnsupported)
	}
	return client, cmp.Or(MaySwitchOff(s.node), s.permitCut(ctx, permit))
}

// PowerOn switches the machine on.
func (s *Session) PowerOn(ctx context.Context) error {
	if err := s.Verify(); err != nil {
		return err
	}
	return s.client.PowerOn(ctx)
}

// Disarm makes the next boot an ordinary one.
func (s *Session) Disarm(ctx context.Context) error {
	if err := s.Verify(); err != nil {
		return err
	}
	return s.client.Disarm(ctx)
}

// BootOverride reads what the machine boots next.
func (s *Session) BootOverride(ctx context.Context) (bmc.BootOverride, error) {
	return s.client.BootOverride(ctx)
}

// RecordConsole records the serial console, if the BMC can, until stop is called. It outlasts the session.
func (s *Session) RecordConsole(ctx context.Context) (stop func()) {
	if r, can := s.client.(recorder); can {
		return r.RecordConsole(ctx)
	}
	return func() {}
}

// Close logs out.
func (s *Session) Close(ctx context.Context) error { return s.client.Close(ctx) }
