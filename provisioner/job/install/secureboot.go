package install

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// HTTPPath returns the path of the signed image, for DHCP. It returns "" unless the MAC belongs to
// an armed node with Secure Boot (I3). When the machine asks for this path, Direct decides again.
func (c *Controller) HTTPPath(mac, arch string) string {
	n := c.env.active.byMAC(mac)
	if n == nil || !n.SecureBoot || !n.armed() {
		return ""
	}
	path, err := httpboot.UKIPath(mac, arch)
	if err != nil {
		return ""
	}
	return path
}

// ukiURI returns the URI that the BMC tells the firmware to load. If it is empty, DHCP tells the
// firmware.
func (bs *bmcSession) ukiURI() string {
	n := bs.node

	key := n.UUID
	if key == "" && len(n.MACs) > 0 {
		key = n.MACs[0]
	}
	if n.env.opts.BootURL == "" || key == "" {
		return ""
	}
	uri, err := httpboot.UKIURL(n.env.opts.BootURL, key, n.Arch)
	if err != nil {
		n.env.opts.Log.Warn("no boot URI is set on the BMC, so DHCP must provide it", "node", n.ID(), "error", err)
	}
	return uri
}

// armBoot sets the one-time boot and reads it back.
func (bs *bmcSession) armBoot(ctx context.Context, permit preflight.Permit) (bmc.BootOverride, error) {
	override, err := bs.armOnce(ctx, permit)
	if err == nil && override.Lasting() != bs.node.snapshot().OverrideLasts {
		bs.node.amend(func(r *store.Node) { r.OverrideLasts = override.Lasting() })
	}
	return override, err
}

// armOnce asks the BMC for the one-time boot. Some BMCs do not know UEFI HTTP boot. With Secure
// Boot, these are asked for a PXE boot instead. Then the firmware chooses between PXE and HTTP, and
// DHCP answers both.
func (bs *bmcSession) armOnce(ctx context.Context, permit preflight.Permit) (bmc.BootOverride, error) {
	n := bs.node

	override, err := bs.current.Arm(ctx, permit, bs.bootRequest())
	refused := errors.Is(err, bmc.ErrOverrideRefused) || errors.Is(err, bmc.ErrOverrideNotKept)
	if !refused || errors.Is(err, bmc.ErrMustBeOff) || !n.SecureBoot || n.BMC.Boot != "" {
		return override, err
	}
	n.env.opts.Log.Info("the BMC does not accept UEFI HTTP boot, so the firmware must select it", "node", n.ID(), "error", err)
	override, errPXE := bs.current.Arm(ctx, permit, bmc.BootRequest{Kind: bmc.BootPXE})
	if errPXE != nil {
		return override, fmt.Errorf("%w; a PXE boot instead: %w", err, errPXE)
	}
	return override, nil
}

// stageOf returns the boot stage that a request shows. Firmware asks for the image itself, and iPXE
// asks for its script.
func stageOf(r httpboot.Request) bootStage {
	if r.Firmware {
		return stageUKI
	}
	return stageScript
}

// signedStuck has the causes for nodes with Secure Boot that got no further, if they differ from
// those in stages.
var signedStuck = map[bootStage]api.Cause{
	stageDHCP: api.CauseSignedUnasked, stageBinary: api.CauseSignedUnasked, stageImage: api.CauseSignedNeverCameUp,
}
