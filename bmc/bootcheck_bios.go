package bmc

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/stmcginnis/gofish/schemas"

	"github.com/talos-provision/provision/inventory/identity"
)

// biosNames are a vendor's names of BIOS settings, as dumps show them. In a name, "#" stands for a
// number, and "*" for anything.
type biosNames struct {
	mode, secureBoot string
	switches         []biosSwitch
}

// biosSwitch is a setting that a UEFI boot from the network needs. If several have the name, one is enough.
type biosSwitch struct {
	name string
	kind BootKind // empty means both PXE and HTTP
	// port is the setting with the Id of the EthernetInterface that this one is for. It may be empty.
	port string
	// unsure means that the boot may work without it.
	unsure bool
}

// biosSettings are the settings of a BIOS. They are empty if they cannot be read.
type biosSettings struct {
	values schemas.SettingsAttributes
	// pending is the resource with the changes for the next start, or "".
	pending string
}

func (k bootCheck) readBIOS(ctx context.Context) biosSettings {
	if len(k.vendor.bios.switches) == 0 {
		return biosSettings{}
	}
	raw := k.read(ctx, string(k.sys.Bios))
	return biosSettings{schema[schemas.Bios](raw).Attributes, localPath(lookup(raw, "@Redfish.Settings", "SettingsObject", "@odata.id"))}
}

// text returns "" for a number, whose meaning only the vendor knows.
func (b biosSettings) text(name string) string {
	s, _ := b.values[name].(string)
	return oneLine(s, maxValue)
}

func (b biosSettings) disabled(name string) bool {
	on, isFlag := b.values[name].(bool)
	return isFlag && !on || strings.EqualFold(b.text(name), "Disabled")
}

// named returns the settings whose names fit a pattern, sorted.
func (b biosSettings) named(pattern string) (names []string) {
	form := regexp.MustCompile("^" + strings.NewReplacer("#", `\d+`, `\*`, ".*").Replace(regexp.QuoteMeta(pattern)) + "$")
	for name := range b.values {
		if form.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// allDisabled returns the settings that fit a pattern if all of them are disabled, and otherwise none.
func (b biosSettings) allDisabled(pattern string) []string {
	names := b.named(pattern)
	if slices.ContainsFunc(names, func(name string) bool { return !b.disabled(name) }) {
		return nil
	}
	return names
}

// mode returns UEFI for values such as UEFIMode, Legacy for values such as LegacyBios, or "".
func (b biosSettings) mode(name string) string {
	switch v := strings.ToLower(b.text(name)); {
	case strings.HasPrefix(v, "uefi"):
		return modeUEFI
	case strings.HasPrefix(v, "legacy"), v == "bios":
		return modeLegacy
	}
	return ""
}

// switches looks for a network boot that is disabled. In legacy mode, the card's own settings count instead.
func (k bootCheck) switches(ctx context.Context, bios biosSettings) []Finding {
	if k.kind == BootMedia || otherMode(k.bootMode(), modeUEFI) || bios.mode(k.vendor.bios.mode) == modeLegacy {
		return nil
	}
	found := k.disabledIn(bios)
	if len(found) == 0 || bios.pending == "" {
		return found
	}
	// Somebody may have corrected the setting already, and the next start applies that.
	maps.Copy(bios.values, schema[schemas.Bios](k.read(ctx, bios.pending)).Attributes)
	if left := k.disabledIn(bios); len(left) > 0 {
		return left
	}
	return []Finding{{Text: found[0].Text + ", but a change is pending", Remedy: "if the boot fails, check whether the BIOS has applied the change"}}
}

func (k bootCheck) disabledIn(bios biosSettings) (found []Finding) {
	for _, s := range k.vendor.bios.switches {
		if s.kind != "" && s.kind != k.kind {
			continue
		}
		if names := bios.allDisabled(s.name); len(names) > 0 {
			found = append(found, Finding{
				Text:   fmt.Sprintf("%s boot is disabled in the BIOS (%s)", k.kind, oneLine(strings.Join(names, ", "), maxWords)),
				Remedy: "enable the setting in the BIOS setup or in the BMC's web UI, for the port on the provisioning network", Certain: !s.unsure,
			})
		} else if ports := bios.ports(s); len(ports) > 0 && k.usesOtherPorts(ports) {
			found = append(found, Finding{
				Text:   fmt.Sprintf("the BIOS boots by %s only from %s (%s), but the node's mac belongs to another port", k.kind, strings.Join(ports, ", "), s.port),
				Remedy: "choose the port on the provisioning network in the BIOS setup",
			})
		}
	}
	return found
}

// ports returns the ports for which a switch is enabled.
func (b biosSettings) ports(s biosSwitch) (ports []string) {
	if s.port == "" {
		return nil
	}
	before, after, _ := strings.Cut(s.name, "#")
	for _, name := range b.named(s.name) {
		number := strings.TrimSuffix(strings.TrimPrefix(name, before), after)
		if port := b.text(strings.Replace(s.port, "#", number, 1)); port != "" && !b.disabled(name) {
			ports = append(ports, port)
		}
	}
	return ports
}

// usesOtherPorts reports whether the BMC shows every expected MAC, and none of them at these ports.
func (k bootCheck) usesOtherPorts(ports []string) bool {
	macs := k.c.cfg.Expected.MACs
	return len(macs) > 0 && !slices.ContainsFunc(macs, func(mac string) bool {
		source := k.sources["mac "+identity.NormalizeMAC(mac)]
		return source == "" || slices.ContainsFunc(ports, func(port string) bool { return strings.Contains(source, "/"+port) })
	})
}
