package bmc

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/stmcginnis/gofish/schemas"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// Finding is something that the BMC shows, and that speaks against a boot.
type Finding struct {
	Text, Remedy string
	// Certain means that the boot cannot work.
	Certain bool
}

// String returns the finding with its remedy.
func (f Finding) String() string { return f.Text + "; " + f.Remedy }

// identified is what Identify has read, so that CheckBoot does not ask for it again.
type identified struct {
	sys     *systemDocument
	sources map[string]string
}

// bootCheck is the boot in question, and the machine.
type bootCheck struct {
	*identified
	c      *Client
	vendor vendor
	kind   BootKind
	signed bool
}

// CheckBoot returns what speaks against a boot of the machine that Identify has found. signed means
// that the image is made for Secure Boot. What cannot be read gives no finding. It changes nothing,
// and usually takes one request.
func (c *Client) CheckBoot(ctx context.Context, kind BootKind, signed bool) []Finding {
	k := bootCheck{c: c, kind: kind, signed: signed}
	c.mu.Lock()
	if m := c.chosen; m != nil {
		k.identified, k.vendor = m.identified, m.vendor
	}
	c.mu.Unlock()
	if k.identified == nil {
		return nil
	}
	ctx, cancel := within(ctx, c.cfg.Timeouts.Dial) // a plan must not wait long for what it can do without
	defer cancel()
	bios := k.readBIOS(ctx)
	return slices.Concat(k.override(ctx), k.mode(bios), k.switches(ctx, bios), k.secureBoot(ctx, bios), k.health(ctx))
}

// read returns a document, or nil. It asks only once.
func (k bootCheck) read(ctx context.Context, path string) (raw json.RawMessage) {
	if path == "" {
		return nil
	}
	if _, err := k.c.fetch(ctx, request{method: http.MethodGet, path: path}, 1, &raw); err != nil {
		k.c.log.DebugContext(ctx, "skipping a boot check", "path", path, "reason", err)
	}
	return raw
}

// override looks for the target. One that is not listed is only a doubt, because some BMCs accept it.
func (k bootCheck) override(ctx context.Context) []Finding {
	boot := k.sys.Boot.value
	wanted := map[BootKind][]string{BootPXE: {targetPXE}, BootHTTP: httpTargets, BootMedia: cdTargets}[k.kind]
	offered := func(target string) bool {
		return contains(boot.Targets, target) || slices.Contains(k.vendor.unlisted, target)
	}
	switch {
	case k.kind == BootMedia && k.vendor.mediaBoot != nil, slices.ContainsFunc(wanted, offered):
	case len(boot.Targets) > 0:
		return []Finding{{
			Text:   fmt.Sprintf("its BMC does not offer a one-time %s boot, only %s", k.kind, oneLine(joined(boot.Targets), maxWords)),
			Remedy: "enable this boot method in the BIOS setup, or choose another one with bmc.boot",
		}}
	case boot.Target == nil && boot.Enabled == nil && k.sys.settings() == "" && k.lacksFutureState(ctx):
		return []Finding{{
			Text: "its BMC has no boot override, so it offers no target for a one-time boot", Certain: true,
			Remedy: "update the BMC's firmware, set bmc.address to ipmi://HOST, or remove bmc.address and boot the machine manually",
		}}
	}
	return nil
}

// lacksFutureState reports whether AMI's SD, the last place at which Arm tries, is known to be missing.
func (k bootCheck) lacksFutureState(ctx context.Context) bool {
	future, err := k.c.readSystem(ctx, strings.TrimRight(k.sys.path, "/")+"/SD", 1)
	return absent(err) && !denied(err) || err == nil && !future.Boot.set
}

// bootMode returns the mode in which the machine would boot, or "".
func (k bootCheck) bootMode() string {
	if mode := k.vendor.modeFor(k.c.mode); mode != "" {
		return mode
	}
	return value(k.sys.Boot.value.Mode)
}

func (k bootCheck) mode(bios biosSettings) []Finding {
	mode, name := k.bootMode(), k.vendor.bios.mode
	switch legacy := otherMode(mode, modeUEFI); {
	case legacy && (k.kind == BootHTTP || k.signed):
		return []Finding{{
			Text: "it would boot in legacy mode, and an HTTP boot or Secure Boot needs UEFI", Certain: true,
			Remedy: "set bmc.bootMode to uefi and the BIOS to UEFI mode, or boot it by PXE without secureBoot; a system that was installed in legacy mode will not boot in UEFI mode",
		}}
	case !k.vendor.modeIsBIOS && otherMode(bios.mode(name), mode):
		return []Finding{{
			Text:   fmt.Sprintf("the BIOS has %s=%s, but the requested boot mode is %s", name, bios.text(name), mode),
			Remedy: "make bmc.bootMode match the BIOS, or the installed system may not boot",
		}}
	}
	return nil
}

// secureBoot saves its request if the BIOS settings show that all is well.
func (k bootCheck) secureBoot(ctx context.Context, bios biosSettings) []Finding {
	if !k.signed && len(bios.allDisabled(k.vendor.bios.secureBoot)) > 0 {
		return nil
	}
	raw := k.read(ctx, string(k.sys.SecureBoot))
	state := schema[schemas.SecureBoot](raw)
	// In these two modes, the firmware starts every image (UEFI 2.10, 32.3).
	lenient := contains([]text{"SetupMode", "AuditMode"}, string(state.SecureBootMode))
	switch {
	case state.SecureBootEnable && !lenient && !k.signed:
		return []Finding{{
			Text: "Secure Boot is on (SecureBootEnable), and the firmware rejects unsigned images", Certain: true,
			Remedy: "disable Secure Boot in the BIOS setup, or set secureBoot: true on the node",
		}}
	case k.signed && (lenient || lookup(raw, "SecureBootEnable") == "false"):
		return []Finding{{
			Text:   "it has secureBoot: true, but its firmware does not verify signatures, because Secure Boot is off or has no keys",
			Remedy: "enrol the image's keys, and enable Secure Boot in the BIOS setup",
		}}
	}
	return nil
}

// health is never certain, because machines with a failed power supply or fan boot well.
func (k bootCheck) health(ctx context.Context) []Finding {
	e := &examination{c: k.c, vendor: k.vendor, sys: k.sys}
	if !e.readFaults(ctx) || len(e.Faults) == 0 {
		return nil
	}
	return []Finding{{Text: e.DescribeFaults(), Remedy: bmcreport.Remedy}}
}

// healthOf returns the worse of a resource's own health and that of its parts, or "".
func healthOf(s schemas.Status) string {
	for _, h := range []schemas.Health{schemas.CriticalHealth, schemas.WarningHealth, schemas.OKHealth} {
		if contains([]text{text(s.Health), text(s.HealthRollup)}, string(h)) {
			return string(h)
		}
	}
	return ""
}
