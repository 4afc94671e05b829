package talos

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/inventory/identity"
)

// read fills the observation with the values of the maintenance API. The error says what could not
// be read. The other values are still filled in.
func read(ctx context.Context, c *session, o *Observation) error {
	if err := readStatus(ctx, c, o); err != nil {
		// If the first call has no answer, the others would have none either.
		return fmt.Errorf("%s is in maintenance mode but does not report its status; it is starting or shutting down; retry: %w", o.Host, err)
	}
	version, _, err := readVersion(ctx, c)
	o.Version, o.Cmdline = version, readCmdline(ctx, c)
	errSystem := readSystem(ctx, c, &o.Facts)
	links, errLinks := readLinks(ctx, c)
	if errLinks != nil {
		errLinks = unlessAbsent("the links", errLinks)
	}
	o.Links, o.Facts.MACs = links, macsOf(links)
	if err := errors.Join(err, errSystem, errLinks); err != nil {
		return fmt.Errorf("%s is in maintenance mode but returned incomplete data; retry: %w", o.Host, err)
	}
	return nil
}

func readStatus(ctx context.Context, c *session, o *Observation) error {
	r, err := safe.StateGetByID[*runtime.MachineStatus](ctx, c.State(), runtime.MachineStatusID)
	if err != nil {
		return fmt.Errorf("reading the machine status: %w", err)
	}
	o.Stage = r.TypedSpec().Stage.String()
	o.Ready = r.TypedSpec().Status.Ready
	return nil
}

// readVersion tries the call of 1.13 and later first, and then that of 1.10 to 1.12. Talos 1.9 has
// neither, so its version stays empty.
func readVersion(ctx context.Context, c *session) (version string, container bool, err error) {
	if answer, err := c.Version(ctx); err == nil && len(answer.GetMessages()) > 0 {
		m := answer.GetMessages()[0]
		return m.GetVersion().GetTag(), m.GetPlatform().GetMode() == "container", nil
	}
	r, err := safe.StateGetByID[*runtime.Version](ctx, c.State(), runtime.NewVersion().Metadata().ID())
	if err != nil {
		return "", false, unlessAbsent("the version", err)
	}
	return r.TypedSpec().Version, false, nil
}

func readSystem(ctx context.Context, c *session, facts *identity.Facts) error {
	r, err := safe.StateGetByID[*hardware.SystemInformation](ctx, c.State(), hardware.SystemInformationID)
	if err != nil {
		// A machine without SMBIOS tables does not have this resource.
		return unlessAbsent("the system information", err)
	}
	facts.Serial = r.TypedSpec().SerialNumber
	facts.UUID = r.TypedSpec().UUID
	return nil
}

func readMACs(ctx context.Context, c *session, facts *identity.Facts) error {
	links, err := readLinks(ctx, c)
	if err != nil {
		return unlessAbsent("the links", err)
	}
	facts.MACs = macsOf(links)
	return nil
}

// macsOf returns the addresses of the cards, sorted.
func macsOf(links []Link) (macs []string) {
	for _, link := range links {
		if link.Physical && link.MAC != "" {
			macs = append(macs, link.MAC)
		}
	}
	slices.Sort(macs)
	return macs
}

// unlessAbsent ignores the errors of versions without a resource: PermissionDenied for an unknown
// type, and not found for an empty one.
func unlessAbsent(what string, err error) error {
	if state.IsNotFoundError(err) {
		return nil
	}
	switch status.Code(err) {
	case codes.NotFound, codes.PermissionDenied, codes.Unimplemented:
		return nil
	default:
		return fmt.Errorf("reading %s: %w", what, err)
	}
}

func isZero(mac nethelpers.HardwareAddr) bool {
	return !slices.ContainsFunc(mac, func(b byte) bool { return b != 0 })
}
