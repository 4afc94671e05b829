package bmc

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// BootKind is a way to boot a machine once.
type BootKind string

// The kinds of boot. A node's configuration can name the first three. BootDisk makes a machine skip
// the network once.
const (
	// BootPXE boots from the network with DHCP and TFTP.
	BootPXE BootKind = "pxe"
	// BootHTTP boots from the network with UEFI HTTP boot. The URI comes from the BMC or from DHCP.
	BootHTTP BootKind = "uefi-http"
	// BootMedia boots from an image that the BMC fetches and shows as a CD. It is for networks
	// without DHCP.
	BootMedia BootKind = "virtual-media"
	// BootDisk boots from the disk.
	BootDisk BootKind = "disk"
)

// ParseBootKind parses a node's bmc.boot. Empty means BootPXE.
func ParseBootKind(s string) (BootKind, error) {
	switch k := BootKind(strings.ToLower(strings.TrimSpace(s))); k {
	case "":
		return BootPXE, nil
	case BootPXE, BootHTTP, BootMedia:
		return k, nil
	case BootDisk: // this does not install a node
	}
	return "", fmt.Errorf("unknown boot method %q; set bmc.boot to %s, %s or %s", s, BootPXE, BootHTTP, BootMedia)
}

// BootRequest describes the next boot of a machine.
type BootRequest struct {
	// Kind is the way to boot. Empty means Config.Boot.
	Kind BootKind
	// HTTPBootURI is what the firmware loads with BootHTTP. Empty means that DHCP names it.
	HTTPBootURI string
	// DHCPKnowsURI means that DHCP gives the machine the same HTTPBootURI. Then the BMC need not
	// accept one.
	DHCPKnowsURI bool
	// MediaURI is the image for BootMedia. The BMC itself must be able to reach it.
	MediaURI string
}

// aim is a boot request as an override: the possible targets, best first, and what counts as kept.
type aim struct {
	kind    BootKind
	targets []string
	uri     string // HttpBootUri
	mode    string // as it was asked for; see modeFor
}

// httpTargets and cdTargets are the known spellings. X10 boards list "CD/DVD" (metal-operator#982).
// Boards that list UsbCd use it for virtual media (badfish tries UsbCd before Cd).
var (
	httpTargets = []string{targetHTTP, "UefiHttpBoot", "Http"}
	cdTargets   = []string{"UsbCd", "Cd", "CD/DVD"}
)

// aimOf converts a request, depending on what the BMC lists.
func aimOf(r BootRequest, mode string) (aim, error) {
	a := aim{kind: r.Kind, mode: mode}
	switch r.Kind {
	case BootPXE:
		a.targets = []string{targetPXE}
	case BootDisk:
		a.targets = []string{targetHdd}
	case BootHTTP:
		if otherMode(mode, modeUEFI) {
			return aim{}, fmt.Errorf("boot method %s requires UEFI, but bmc.bootMode is %s; set bmc.bootMode to uefi", BootHTTP, strings.ToLower(mode))
		}
		if r.HTTPBootURI != "" && !webURI(r.HTTPBootURI) {
			return aim{}, fmt.Errorf("the HTTP boot URI %q is invalid; use http://host/path", r.HTTPBootURI)
		}
		a.targets, a.uri = httpTargets, r.HTTPBootURI
	case BootMedia:
		if !webURI(r.MediaURI) {
			return aim{}, fmt.Errorf("the medium %q is not a valid URI; use http://host/image.iso, at an address that the BMC can reach", r.MediaURI)
		}
		a.targets = cdTargets
	default:
		return aim{}, fmt.Errorf("unknown boot method %q; use %s, %s, %s or %s", r.Kind, BootPXE, BootHTTP, BootMedia, BootDisk)
	}
	return a, nil
}

func webURI(s string) bool {
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
}

// change returns the requested boot override for one machine.
func (a aim) change(m *machine) change {
	return change{
		mode:   m.vendor.modeFor(a.mode),
		uefi:   a.kind == BootHTTP,
		kept:   func(now BootOverride) bool { return a.keptBy(m.vendor, now) },
		bodies: func(boot bootDocument, full bool) []bootBody { return armBodies(m.vendor, boot, a, full) },
	}
}

// asks returns the targets to send: those that the BMC lists, in its own spelling. If it lists none
// of them, the usual ones are tried, because some BMCs accept targets that they do not list
// (UefiHttp on NVIDIA, libredfish).
func (a aim) asks(listed []text) []string {
	var out []string
	for _, t := range a.targets {
		if i := slices.IndexFunc(listed, func(l text) bool { return strings.EqualFold(string(l), t) }); i >= 0 {
			out = append(out, string(listed[i]))
		}
	}
	if len(out) > 0 {
		return out
	}
	if a.kind == BootMedia {
		return []string{"Cd", "UsbCd"}
	}
	return a.targets[:1]
}

// keptBy reports whether the BMC shows the requested override.
func (a aim) keptBy(v vendor, now BootOverride) bool {
	if !now.InForce() || otherMode(now.Mode, v.modeFor(a.mode)) {
		return false
	}
	// Without this URI, the machine would boot something else.
	if a.uri != "" && now.HTTPBootURI != a.uri {
		return false
	}
	accepted := a.targets
	if a.kind == BootPXE || a.kind == BootHTTP {
		accepted = slices.Concat(accepted, v.kept)
	}
	return slices.ContainsFunc(accepted, func(t string) bool { return strings.EqualFold(t, now.Target) })
}

// bootBody is the Boot object of a PATCH.
type bootBody struct {
	Target  string `json:"BootSourceOverrideTarget,omitempty"`
	Enabled string `json:"BootSourceOverrideEnabled,omitempty"`
	Mode    string `json:"BootSourceOverrideMode,omitempty"`
	URI     string `json:"HttpBootUri,omitempty"`
}

// armBodies returns the bodies that request one boot, best first. The vendor's habit decides
// whether the mode is named first or later.
func armBodies(v vendor, boot bootDocument, a aim, full bool) []bootBody {
	wanted := a.mode
	if v.expectsMode(boot, full) { // on any other BMC, nobody knows what the default mode would change
		wanted = v.modeFor(a.mode)
	}
	modes := v.modes(boot, wanted, full)
	targets := a.asks(boot.Targets)
	out := make([]bootBody, 0, len(targets)*len(modes))
	for _, target := range targets {
		for _, mode := range modes {
			out = append(out, bootBody{Target: target, Enabled: spelled(boot.Enableds, enabledOnce), Mode: mode, URI: a.uri})
		}
	}
	if boot.showsOnce() { // some BMCs refuse a value that they have already (Ironic's story 2007355)
		for _, body := range slices.Clone(out) {
			body.Enabled = ""
			out = append(out, body)
		}
	}
	return out
}
