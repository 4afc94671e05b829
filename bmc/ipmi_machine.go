package bmc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stmcginnis/gofish/schemas"

	"github.com/talos-provision/provision/bmc/internal/ipmi"
	"github.com/talos-provision/provision/inventory/identity"
)

// onlySystem is the name of the one machine behind an IPMI address.
const onlySystem = "1"

func (c lan) systems(context.Context) ([]string, error) { return []string{onlySystem}, nil }

func (c lan) system(ctx context.Context) (*machine, *systemDocument, error) {
	on, err := c.bmc().Powered(ctx)
	if err != nil {
		return nil, nil, err
	}
	state := Off
	if on {
		state = On
	}
	return &machine{}, &systemDocument{PowerState: text(state)}, nil
}

// identify finds no MACs, because IPMI knows only those of the BMC.
func (c lan) identify(ctx context.Context) (Identity, error) {
	_, sys, err := c.system(ctx)
	if err != nil {
		return Identity{}, err
	}
	fru, err := c.bmc().FRU(ctx)
	if err != nil {
		return Identity{}, err
	}
	id := Identity{System: onlySystem, PowerState: powerState(sys.PowerState), Sources: map[string]string{"powerState": "Get Chassis Status"}}
	guid, err := c.bmc().GUID(ctx)
	if err != nil && !ipmi.Rejected(err) {
		return Identity{}, err
	}
	if identity.NormalizeUUID(guid) != "" {
		id.Facts.GUID, id.Sources["uuid"] = guid, "Get System GUID"
	}
	maker := cmp.Or(told(fru.ProductMaker), told(fru.BoardMaker))
	for _, f := range []struct {
		name, value, source string
		into                *string
	}{
		{"vendor", detect(&c.root, &systemDocument{Manufacturer: text(maker)}, nil).name, "FRU 0", &id.Vendor},
		{"model", cmp.Or(told(fru.ProductName), fru.BoardName), "FRU 0", &id.Model},
		{"serial", fru.ProductSerial, "FRU 0, product area", &id.Facts.Serial},
		{"boardSerial", fru.BoardSerial, "FRU 0, board area", &id.Facts.BoardSerial},
		{"chassisSerial", fru.ChassisSerial, "FRU 0, chassis area", &id.Facts.ChassisSerial},
	} {
		if told(f.value) != "" {
			*f.into, id.Sources[f.name] = f.value, f.source
		}
	}
	if id.Boot, err = c.override(ctx); err == nil {
		id.Sources["boot"] = "Get System Boot Options"
	} else if !ipmi.Rejected(err) {
		return Identity{}, err
	}
	return id, nil
}

func (c lan) consoles(context.Context) ([]Console, error) {
	port, _ := strconv.Atoi(c.to.Address[strings.LastIndexByte(c.to.Address, ':')+1:]) // the login has used it
	return []Console{{Via: "IPMI", Enabled: true, Port: port}}, nil
}

// supermicroDisk is the boot device with which a Supermicro in UEFI mode boots its disk (Ironic's story
// 2008241). supermicroMakers are the IANA numbers in its BMCs.
const supermicroDisk ipmi.Device = 0x24

var (
	supermicroMakers = []int{10876, 47488}
	deviceNames      = map[ipmi.Device]string{
		ipmi.NoDevice: targetNone, ipmi.PXE: targetPXE, ipmi.Disk: targetHdd, supermicroDisk: targetHdd, ipmi.Cd: "Cd", ipmi.Setup: "BiosSetup",
	}
)

// overrideFrom translates boot flags. After a boot, the device stays and only the valid bit is gone.
func overrideFrom(f ipmi.Flags) BootOverride {
	b := BootOverride{Target: cmp.Or(deviceNames[f.Device], fmt.Sprintf("%#02x", byte(f.Device))), Enabled: enabledDisabled}
	if !f.Valid {
		return b
	}
	b.Enabled, b.Mode = enabledOnce, modeLegacy
	if f.Persistent {
		b.Enabled = enabledContinuous
	}
	if f.EFI {
		b.Mode = modeUEFI
	}
	return b
}

func (c lan) override(ctx context.Context) (BootOverride, error) {
	flags, err := c.bmc().Flags(ctx)
	if err != nil {
		return BootOverride{}, err
	}
	return overrideFrom(flags), nil
}

// arm always writes, because old flags prove nothing. The device must be read back (I4). Some BMCs do
// not show the valid bit or the EFI bit, so these count as they were written.
func (c lan) arm(ctx context.Context, want aim, _ BootRequest) (BootOverride, error) {
	flags, err := c.flagsFor(ctx, want)
	if err != nil {
		return BootOverride{}, err
	}
	if err := c.bmc().KeepFlags(ctx); ipmi.Rejected(err) {
		c.log.WarnContext(ctx, "the BMC may forget the one-time boot unless the machine is powered on within a minute", "reason", err)
	} else if err != nil {
		return BootOverride{}, err
	}
	shown, err := c.writeFlags(ctx, flags)
	if err != nil {
		return BootOverride{}, err
	}
	if overrideFrom(shown).Target != overrideFrom(flags).Target {
		return overrideFrom(shown), notKept(overrideFrom(shown), "", nil)
	}
	if !shown.Valid || shown.EFI != flags.EFI {
		c.log.WarnContext(ctx, "the BMC shows the boot device, but not all flags that were written", "written", overrideFrom(flags).String(), "shown", overrideFrom(shown).String())
	}
	flags.Persistent = shown.Persistent
	return overrideFrom(flags), nil
}

func (c lan) flagsFor(ctx context.Context, want aim) (ipmi.Flags, error) {
	flags := ipmi.Flags{Valid: true, EFI: want.mode != modeLegacy, Device: ipmi.PXE}
	if want.kind == BootPXE {
		return flags, nil
	}
	if want.kind != BootDisk {
		return flags, errNoRedfish
	}
	maker, err := c.bmc().Manufacturer(ctx)
	if flags.Device = ipmi.Disk; flags.EFI && slices.Contains(supermicroMakers, maker) {
		flags.Device = supermicroDisk
	}
	return flags, err
}

// writeFlags writes the flags and returns what the BMC shows then.
func (c lan) writeFlags(ctx context.Context, flags ipmi.Flags) (ipmi.Flags, error) {
	if err := c.bmc().SetFlags(ctx, flags); ipmi.Rejected(err) {
		return flags, fmt.Errorf("%w: %w", ErrOverrideRefused, err)
	} else if err != nil {
		return flags, err
	}
	return c.bmc().Flags(ctx)
}

// disarm clears the valid bit too, because "no device" with it still sets a boot mode (ipmitool#304).
func (c lan) disarm(ctx context.Context) error {
	shown, err := c.writeFlags(ctx, ipmi.Flags{})
	if now := overrideFrom(shown); err == nil && !now.cleared() {
		return notKept(now, "", nil)
	}
	return err
}

var chassisOrders = map[schemas.ResetType]ipmi.Order{
	schemas.OnResetType: ipmi.PowerUp, schemas.ForceOffResetType: ipmi.PowerDown,
	schemas.ForceRestartResetType: ipmi.HardReset, schemas.GracefulShutdownResetType: ipmi.ShutDown,
}

func (c lan) button(kinds []schemas.ResetType, _ PowerState) button {
	return &chassisControl{c: c, kind: kinds[0]}
}

// chassisControl sends power orders by IPMI.
type chassisControl struct {
	c       lan
	kind    schemas.ResetType
	refused int
}

// press leaves it to the next reading of the state what a refusal or silence means. Some BMCs refuse an
// order that would change nothing (Ironic's bug 1718794).
func (b *chassisControl) press(ctx context.Context, _ *systemDocument) (yes bool, err error) {
	order, known := chassisOrders[b.kind]
	if !known {
		return false, fmt.Errorf("%w: IPMI has no %s", ErrPowerRefused, b.kind)
	}
	err = b.c.bmc().Control(ctx, order)
	if _, unsent := errors.AsType[*notSent](err); unsent {
		return false, err
	}
	if ipmi.Rejected(err) {
		if b.refused++; b.refused == maxFailed {
			return false, fmt.Errorf("%w: %w", ErrPowerRefused, err)
		}
	}
	if err == nil {
		b.c.log.InfoContext(ctx, "reset sent", "type", b.kind)
	}
	return err == nil || ipmi.MayBeDone(err), err
}
