package bmc

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/stmcginnis/gofish/schemas"
)

const (
	modeUEFI   = string(schemas.UEFIBootSourceOverrideMode)
	modeLegacy = string(schemas.LegacyBootSourceOverrideMode)
)

var errLegacyBIOS = errors.New("an HTTP boot requires UEFI, but the BIOS is in legacy mode")

// ModeChange is a lasting change of the BIOS's boot mode. A system that was installed in the old
// mode does not start in the new one. The zero value means that the mode stays.
type ModeChange struct {
	From string `json:"from"` // UEFI or Legacy; "" if the BMC does not show it
	To   string `json:"to"`
}

// String describes the change for a plan. It is "" if the mode stays.
func (m ModeChange) String() string {
	if m.To == "" {
		return ""
	}
	return fmt.Sprintf("the BIOS boot mode changes from %s to %s, to match bmc.bootMode", cmp.Or(m.From, "an unknown mode"), m.To)
}

// parseBootMode returns the Redfish name of a boot mode, or "" if none is given.
func parseBootMode(mode string) (string, error) {
	switch strings.ToLower(strings.TrimSpace(mode)) {
	case "":
		return "", nil
	case "uefi", "efi":
		return modeUEFI, nil
	case "legacy", "bios":
		return modeLegacy, nil
	}
	return "", fmt.Errorf("unknown boot mode %q; set bmc.bootMode to uefi or legacy", mode)
}

// modeFor returns the mode that an override must have. "" means the one that the machine has.
func (v vendor) modeFor(asked string) string {
	if v.modeIsBIOS {
		return asked
	}
	return cmp.Or(asked, modeUEFI)
}

// otherMode reports whether two modes are known and differ.
func otherMode(a, b string) bool { return a != "" && b != "" && !strings.EqualFold(a, b) }

// modeChange returns what Arm does to the BIOS of a system.
func (c *Client) modeChange(v vendor, sys *systemDocument) ModeChange {
	shown := value(sys.Boot.value.Mode)
	withoutOverride := c.boot == BootMedia && v.mediaBoot != nil
	if !v.modeIsBIOS || c.mode == "" || strings.EqualFold(shown, c.mode) || withoutOverride {
		return ModeChange{}
	}
	return ModeChange{From: shown, To: c.mode}
}
