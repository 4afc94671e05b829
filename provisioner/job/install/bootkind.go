package install

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/assets"
	"github.com/talos-provision/provision/pxe/ipxe"
)

// bootKind returns how a node boots from the network once. The inventory has checked the value.
// With Secure Boot, the firmware itself must load the signed image, because PXE would load iPXE.
func bootKind(n inventory.Node) bmc.BootKind {
	if n.BMC.Boot == "" && n.SecureBoot {
		return bmc.BootHTTP
	}
	kind, err := bmc.ParseBootKind(n.BMC.Boot)
	if err != nil {
		return bmc.BootPXE
	}
	return kind
}

// binaries are the iPXE files for UEFI HTTP boot, by architecture.
var binaries = map[string]string{"amd64": ipxe.SNPOnly, "arm64": ipxe.ARM64}

// bootRequest returns what the BMC is asked to boot once.
func (bs *bmcSession) bootRequest() bmc.BootRequest {
	n := bs.node

	r := bmc.BootRequest{Kind: bootKind(n.Node)}
	switch r.Kind {
	case bmc.BootHTTP:
		r.DHCPKnowsURI = true
		if n.SecureBoot {
			r.HTTPBootURI = bs.ukiURI()
			break
		}
		r.HTTPBootURI = n.env.opts.BootURL + "/ipxe/" + binaries[n.Arch]
	case bmc.BootMedia:
		r.MediaURI = n.env.opts.BootURL + "/image/" + iso(n.Node).String()
	case bmc.BootPXE, bmc.BootDisk:
	}
	return r
}

func iso(n inventory.Node) assets.Ref {
	return assets.ISO(n.SchematicID, n.TalosVersion, n.Arch, n.SecureBoot)
}

// Images returns the files of the Image Factory that the node boots from.
func (p PlanNode) Images() []assets.Ref { return ImagesOf(p.node) }

// ImagesOf returns the files of the Image Factory that a node boots from. These are the kernel and
// the initramfs. With Secure Boot it is the signed UKI, and with virtual media the ISO.
func ImagesOf(n inventory.Node) []assets.Ref {
	if bootKind(n) == bmc.BootMedia {
		return []assets.Ref{iso(n)}
	}
	return assets.Image{Schematic: n.SchematicID, Version: n.TalosVersion, Arch: n.Arch, SecureBoot: n.SecureBoot}.Refs()
}

// takeBackBoot removes what would boot the node from the network again, after it has come up or was
// given up. This is the virtual medium, or an override that the BMC keeps for every boot.
func (bs *bmcSession) takeBackBoot(ctx context.Context) {
	n := bs.node

	lasts := n.snapshot().OverrideLasts
	if bootKind(n.Node) != bmc.BootMedia && !lasts {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ejectTimeout)
	defer cancel()
	err := bs.open(ctx)
	if err == nil {
		err = bs.current.Disarm(ctx)
	}
	if err != nil {
		n.env.opts.Log.Warn("the one-time boot could not be cleared and may happen again: clear it with `provision bmc boot clear` and `provision bmc media eject`",
			"node", n.ID(), "bmc", n.BMC.Address, "error", err)
		return
	}
	if lasts {
		n.amend(func(r *store.Node) { r.OverrideLasts = false })
	}
}

// readOverride reads what the machine will boot next.
func (bs *bmcSession) readOverride(ctx context.Context) (override bmc.BootOverride, err error) {
	err = bs.read(ctx, func(b BMC) error {
		override, err = b.BootOverride(ctx)
		return err
	})
	return override, err
}

// readOverrideEarly checks while the kernel starts that the boot has used up the override, so that the
// machine config does not have to wait for the BMC. Anything else is left to leaveNetworkBoot.
func (nb *networkBoot) readOverrideEarly(ctx context.Context) {
	n := nb.node

	seen := n.trace.observed()
	sendsConfig := n.goal.Installs() && n.trace.currentToken() == ""
	if !sendsConfig || seen.overrideRead || stages[seen.stage].rank < stages[stageInitramfs].rank {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, bootReadTimeout)
	defer cancel()
	override, err := nb.bmc.readOverride(ctx)
	n.trace.change(func(seen *requests) {
		seen.overrideRead = true
		seen.overrideGone = err == nil && !override.Armed()
	})
}
