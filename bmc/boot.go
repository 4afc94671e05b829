package bmc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stmcginnis/gofish/schemas"
)

// Names of the Redfish schema.
const (
	targetPXE          = string(schemas.PxeBootSource)
	targetNone         = string(schemas.NoneBootSource)
	targetHdd          = string(schemas.HddBootSource)
	targetHTTP         = string(schemas.UefiHTTPBootSource)
	targetUefiBootNext = string(schemas.UefiBootNextBootSource)

	enabledOnce       = string(schemas.OnceBootSourceOverrideEnabled)
	enabledContinuous = string(schemas.ContinuousBootSourceOverrideEnabled)
	enabledDisabled   = string(schemas.DisabledBootSourceOverrideEnabled)
)

// BootOverride is the boot override that a BMC shows. Missing values are "".
type BootOverride struct {
	Target  string `json:"target"`  // Pxe, UefiHttp, Cd, Hdd, None, …
	Enabled string `json:"enabled"` // Once, Continuous, Disabled
	Mode    string `json:"mode"`    // UEFI, Legacy
	// HTTPBootURI is what UefiHttp loads. If it is empty, DHCP names it, or the BMC does not have
	// this property.
	HTTPBootURI string `json:"httpBootURI,omitempty"`
}

// Armed reports whether the next boot is from the network. The override must be active, because a
// target alone is not enough: Supermicro always shows Pxe. UefiBootNext counts as well, because
// Supermicro shows it instead of Pxe. Some BMCs show every override as Continuous
// (kubevirtbmc#165).
func (b BootOverride) Armed() bool {
	return b.InForce() && (strings.EqualFold(b.Target, targetPXE) ||
		strings.EqualFold(b.Target, targetHTTP) || strings.EqualFold(b.Target, targetUefiBootNext))
}

// InForce reports whether the override is active, whatever its target is.
func (b BootOverride) InForce() bool {
	return strings.EqualFold(b.Enabled, enabledOnce) || strings.EqualFold(b.Enabled, enabledContinuous)
}

// Lasting reports whether the override applies to every boot. Some BMCs make it so, although one
// boot was requested (kubevirtbmc#165). It must be cleared after that boot.
func (b BootOverride) Lasting() bool { return strings.EqualFold(b.Enabled, enabledContinuous) }

// again returns a change that sets this override once more.
func (b BootOverride) again(v vendor) change {
	target := b.Target
	if slices.ContainsFunc(v.kept, func(t string) bool { return strings.EqualFold(t, target) }) {
		target = targetPXE // it was written as Pxe
	}
	return change{
		mode: b.Mode,
		kept: func(now BootOverride) bool { return now == b },
		bodies: func(boot bootDocument, full bool) []bootBody {
			modes := v.modes(boot, b.Mode, full)
			out := make([]bootBody, 0, len(modes))
			for _, mode := range modes {
				out = append(out, bootBody{Target: target, Enabled: b.Enabled, Mode: mode, URI: b.HTTPBootURI})
			}
			return out
		},
	}
}

func (b BootOverride) cleared() bool {
	return !b.InForce() || b.Target == "" || strings.EqualFold(b.Target, targetNone)
}

// String formats the override for people: "Pxe Once UEFI".
func (b BootOverride) String() string {
	if s := strings.Join(strings.Fields(b.Target+" "+b.Enabled+" "+b.Mode), " "); s != "" {
		return s
	}
	return "nothing"
}

// BootOverride reads the boot override.
func (c *Client) BootOverride(ctx context.Context) (BootOverride, error) {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	now, err := c.driver.override(ctx)
	return now, c.explain("read the boot override", err)
}

func (c redfish) override(ctx context.Context) (BootOverride, error) {
	m, sys, err := c.system(ctx)
	if err != nil {
		return BootOverride{}, err
	}
	return c.overrideOf(ctx, m, sys)
}

// overrideOf reads the override from the system, or from the settings resource for the next boot.
func (c *Client) overrideOf(ctx context.Context, m *machine, sys *systemDocument) (BootOverride, error) {
	now, _, err := c.overrideAt(ctx, m, sys)
	return now, err
}

// overrideAt is overrideOf with the path of the resource that shows the override. With an error, it
// returns what the system shows.
func (c *Client) overrideAt(ctx context.Context, m *machine, sys *systemDocument) (BootOverride, string, error) {
	now := sys.Boot.value.override()
	if now.InForce() {
		return now, sys.path, nil
	}
	c.mu.Lock()
	pending := m.bootAt
	c.mu.Unlock()
	if pending == "" {
		pending = sys.settings()
	}
	if pending == "" || samePath(pending, sys.path) {
		return now, sys.path, nil
	}
	settings, err := c.readSystem(ctx, pending, 2)
	if absent(err) {
		return now, sys.path, nil
	}
	if err != nil {
		return now, sys.path, err
	}
	if later := settings.Boot.value.override(); later.InForce() {
		return later, pending, nil
	}
	return now, sys.path, nil
}

// clearBodies returns the bodies that disable an override, with targets that the BMC offers and the
// mode that it shows. iLOs refuse Target None (metal-operator#998). Some AMI firmware needs the mode
// (community.general#11542). An override that cannot be disabled is set to the disk.
func clearBodies(v vendor, boot bootDocument, requestedMode string, full bool) []bootBody {
	mode := value(boot.Mode)
	if mode == "" && !v.modeIsBIOS {
		mode = requestedMode
	}
	modes := v.modes(boot, mode, full)
	disk := bootBody{Target: spelled(boot.Targets, targetHdd), Enabled: spelled(boot.Enableds, enabledOnce), Mode: modes[0]}
	if boot.isBootOrder() && boot.offers(targetHdd) {
		return []bootBody{disk}
	}
	var out []bootBody
	for _, m := range modes {
		for _, target := range []string{targetNone, "", targetPXE} {
			out = append(out, bootBody{Target: spelled(boot.Targets, target), Enabled: spelled(boot.Enableds, enabledDisabled), Mode: m})
		}
	}
	return slices.DeleteFunc(append(out, disk), func(b bootBody) bool { return b.Target != "" && !boot.offers(b.Target) })
}

// modes returns the boot modes to name in a PATCH, best first. "" means none. Some BMCs start a job
// for every mode that is named. For them, a mode that is right already is only named if they demand
// it. Without a mode, the machine keeps the one that it shows.
func (v vendor) modes(boot bootDocument, mode string, full bool) []string {
	mode = cmp.Or(mode, value(boot.Mode))
	right := strings.EqualFold(value(boot.Mode), mode)
	mode = spelled(boot.Modes, mode)
	switch {
	case mode == "", !full && right && v.mode == modeWhenDifferent:
		return []string{""}
	case v.modeIsBIOS, v.expectsMode(boot, full):
		return []string{mode, ""}
	}
	return []string{"", mode}
}

// expectsMode reports whether the BMC shows a boot mode, or demands one.
func (v vendor) expectsMode(boot bootDocument, full bool) bool {
	return full || v.mode == modeAlways || boot.showsMode()
}

// notKept says what the BMC shows instead.
func notKept(now BootOverride, mode string, modeRefused error) error {
	if now.InForce() && otherMode(now.Mode, mode) {
		err := fmt.Errorf("%w: it shows %s, and %w to %s here", ErrOverrideNotKept, now, errModeFixed, mode)
		if modeRefused != nil {
			err = fmt.Errorf("%w: %w", err, modeRefused)
		}
		return err
	}
	return fmt.Errorf("%w: it shows %s", ErrOverrideNotKept, now)
}

var (
	errNothingToWrite = errors.New("no resource accepts a boot override")
	errModeFixed      = errors.New("its boot mode cannot be changed")
)
