package bmc

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// ArmNetworkBoot sets a PXE boot for the next boot only, and reads it back (I4). The error is
// ErrOverrideNotKept if the BMC accepted the request but shows something else, or shows another
// boot mode than Config.BootMode. Then the machine must not be reset. The power is never touched.
func (c *Client) ArmNetworkBoot(ctx context.Context) (BootOverride, error) {
	return c.Arm(ctx, BootRequest{Kind: BootPXE})
}

// Arm sets the requested boot for the next boot only, and reads it back (I4). For BootMedia, it
// inserts the image first, and replaces another image in the same drive. If the override is
// refused, the image is ejected. If ctx ends in between, the error says that the image is still
// there. For BootHTTP, it is an error if HTTPBootURI cannot be set, and the previous override is
// restored. Some BMCs keep every override for all boots: see BootOverride.Lasting. The errors are
// those of ArmNetworkBoot, and ErrNoMedia and ErrMediaRefused. The power is never touched.
func (c *Client) Arm(ctx context.Context, r BootRequest) (BootOverride, error) {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	if r.Kind == "" {
		r.Kind = c.boot
	}
	what := "arm the " + string(r.Kind) + " boot"
	if r.Kind == BootPXE {
		what = "arm the network boot"
	}
	want, err := aimOf(r, c.mode)
	if err != nil {
		return BootOverride{}, c.explain(what, err)
	}
	now, err := c.driver.arm(ctx, want, r)
	if err != nil {
		return now, c.explain(what, err)
	}
	c.log.InfoContext(ctx, "boot armed", "kind", r.Kind, "override", now.String())
	return now, nil
}

func (c redfish) arm(ctx context.Context, want aim, r BootRequest) (BootOverride, error) {
	if r.Kind == BootMedia {
		return c.armMedia(ctx, want, r.MediaURI)
	}
	if r.Kind == BootHTTP {
		return c.armHTTP(ctx, want, r.DHCPKnowsURI)
	}
	return c.changeBoot(ctx, want.change)
}

func (c *Client) armMedia(ctx context.Context, want aim, uri string) (BootOverride, error) {
	inserted, err := c.insert(ctx, uri)
	if err != nil {
		return BootOverride{}, err
	}
	m, sys, err := c.system(ctx)
	var now BootOverride
	switch {
	case err != nil:
	case m.vendor.mediaBoot == nil:
		now, err = c.changeFrom(ctx, m, sys, want.change(m))
	default:
		_, err = c.clear(ctx, m, sys) // an earlier override would have priority
		if err == nil {
			now, err = m.vendor.mediaBoot(ctx, c, sys, true)
		}
	}
	if err != nil && inserted {
		err = c.takeBack(ctx, uri, err)
	}
	return now, err
}

// armHTTP sets a UEFI HTTP boot. It uses HttpBootUri if possible. If DHCP gives the same URI, the
// target alone is enough. Otherwise it uses the vendor's own setting.
func (c *Client) armHTTP(ctx context.Context, want aim, dhcp bool) (BootOverride, error) {
	m, sys, err := c.system(ctx)
	if err != nil {
		return BootOverride{}, err
	}
	before, err := c.overrideOf(ctx, m, sys)
	if err != nil {
		return BootOverride{}, err
	}
	now, err := c.changeFrom(ctx, m, sys, want.change(m))
	if err == nil || ctx.Err() != nil || errors.Is(err, ErrMustBeOff) || !errors.Is(err, ErrOverrideRefused) && !errors.Is(err, ErrOverrideNotKept) {
		return now, err
	}
	if want.uri == "" {
		return c.putBack(ctx, m, before, err)
	}
	if !dhcp && m.vendor.bootURI.attribute == "" {
		err = fmt.Errorf("this BMC does not accept a boot URI; without one, DHCP names the file: %w", err)
		return c.putBack(ctx, m, before, err)
	}
	uri := want.uri
	want.uri = ""
	now, errTarget := c.changeBoot(ctx, want.change)
	switch {
	case errTarget != nil:
		return c.putBack(ctx, m, before, errTarget)
	case now.HTTPBootURI != "" && now.HTTPBootURI != uri: // from an earlier boot
		return c.putBack(ctx, m, before, err)
	case !dhcp:
		if err := c.setBootURI(ctx, m, sys, uri); err != nil {
			return c.putBack(ctx, m, before, fmt.Errorf("%w: %w", ErrOverrideRefused, err))
		}
	}
	return now, nil
}

// putBack restores the previous boot override after a failed order. It returns the override that the
// BMC is left with, if that is known, and the reason of the failure.
func (c *Client) putBack(ctx context.Context, m *machine, before BootOverride, reason error) (BootOverride, error) {
	sys, err := c.readSystem(ctx, m.path, readTries)
	if err != nil {
		return BootOverride{}, fmt.Errorf("%w; the boot override may have changed: %w", reason, err)
	}
	now, err := c.overrideOf(ctx, m, sys)
	switch {
	case err != nil:
	case now == before || !now.InForce() && !before.InForce():
		return now, reason
	case before.InForce():
		now, err = c.changeFrom(ctx, m, sys, before.again(m.vendor))
	default:
		now, err = c.clear(ctx, m, sys)
	}
	if err != nil {
		return now, fmt.Errorf("%w; the previous boot override, %s, could not be restored: %w", reason, before, err)
	}
	return now, fmt.Errorf("%w; the previous boot override was restored", reason)
}

// takeBack ejects the medium of a boot that could not be set.
func (c *Client) takeBack(ctx context.Context, uri string, reason error) error {
	err := context.Cause(ctx)
	if err == nil {
		err = c.eject(ctx, uri)
	}
	if err != nil {
		return fmt.Errorf("%w; the medium %s is still inserted: %w", reason, uri, err)
	}
	return reason
}

// Disarm makes the next boot an ordinary one. It clears the boot override, and ejects the medium
// that Arm inserted. If this client has inserted none, and Config.Boot is BootMedia, it ejects
// every image that a BMC fetched from a URI. So a new process can clean up after an old one.
func (c *Client) Disarm(ctx context.Context) error {
	err := c.ClearBootOverride(ctx)
	c.mu.Lock()
	used := c.medium != ""
	c.mu.Unlock()
	if used || c.boot == BootMedia {
		err = errors.Join(err, c.EjectMedia(ctx))
	}
	return err
}

// ClearBootOverride makes the next boot an ordinary one. With Redfish, it writes nothing if there is no
// active override. It does not touch virtual media.
func (c *Client) ClearBootOverride(ctx context.Context) error {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	return c.explain("clear the boot override", c.driver.disarm(ctx))
}

func (c redfish) disarm(ctx context.Context) error {
	m, sys, err := c.system(ctx)
	if err != nil {
		return err
	}
	_, err = c.clear(ctx, m, sys)
	if err == nil && m.vendor.mediaBoot != nil {
		_, err = m.vendor.mediaBoot(ctx, c.Client, sys, false)
	}
	return err
}

// clear disables an active override, and returns what the BMC shows then.
func (c *Client) clear(ctx context.Context, m *machine, sys *systemDocument) (BootOverride, error) {
	now, err := c.overrideOf(ctx, m, sys)
	if err != nil || now.cleared() {
		return now, err
	}
	if sys.Boot.value.isBootOrder() && strings.EqualFold(now.Target, targetHdd) {
		return now, nil
	}
	return c.changeFrom(ctx, m, sys, change{
		kept:   func(now BootOverride) bool { return now.cleared() || strings.EqualFold(now.Target, targetHdd) },
		bodies: func(boot bootDocument, full bool) []bootBody { return clearBodies(m.vendor, boot, c.mode, full) },
	})
}
