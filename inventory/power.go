package inventory

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
)

// parametersPath is the field whose keys the node's power driver declares.
const parametersPath = "power.parameters"

// Power selects what switches a machine without a BMC. Only provision.yaml has the commands.
type Power struct {
	Driver string `json:"driver,omitempty"`
	// Parameters are shared by the nodes of a folder, so do not change them.
	Parameters map[string]string `json:"parameters,omitempty"`
}

// Key names the outlet in a normalised form, such as "apc outlet=3 pdu=10.99.0.5". It is "" without a driver.
func (p Power) Key() string {
	if p.Driver == "" {
		return ""
	}
	parts := []string{p.Driver}
	for _, name := range slices.Sorted(maps.Keys(p.Parameters)) {
		parts = append(parts, name+"="+canonicalParameter(p.Parameters[name]))
	}
	return strings.Join(parts, " ")
}

// canonicalParameter gives all spellings of a number, an address, a MAC or a host name the same text.
func canonicalParameter(v string) string {
	if mac, err := net.ParseMAC(v); err == nil {
		return mac.String()
	}
	if v != "" && strings.Trim(v, "0123456789") == "" {
		return cmp.Or(strings.TrimLeft(v, "0"), "0")
	}
	return cmp.Or(canonicalIP(v), strings.TrimSuffix(strings.ToLower(v), "."))
}

// powerOnce keeps a machine from having two switches, of which only one proves its identity (I1).
func powerOnce(n Node) Findings {
	if n.Power.Driver == "" || n.BMC.Address == "" {
		return nil
	}
	return n.report(RulePower, "power.driver", "unset one, with \"power: null\" or \"bmc: null\"",
		"%s has both power.driver and bmc.address (%s)", n.Name, n.Origin("bmc.address"))
}

// outletOrigin returns the place of the parameter that is set closest to the node, because the others are shared.
func (n Node) outletOrigin() Origin {
	closeness := func(o Origin) int {
		if o.File == n.File {
			return len(n.File) + 1
		}
		return strings.Count(o.File, "/")
	}
	closest := n.Origin("power.driver")
	for _, name := range slices.Sorted(maps.Keys(n.Power.Parameters)) {
		if o := n.Origin(parametersPath + "." + name); closeness(o) >= closeness(closest) {
			closest = o
		}
	}
	return closest
}
