package redfishtest

import (
	"cmp"
	"net/http"
	"slices"
)

// SushyTools behaves like the sushy-tools emulator with its libvirt driver. It has no sessions and no
// entity tags, and the System has no serial number. What it shows as a Continuous override is the boot
// order of the libvirt domain, and the mode is the domain's firmware. With Boot.NoMode, the domain
// names no firmware, like libvirt's default BIOS guest.
//
// The sources are system_resource in sushy_tools/emulator/main.py, templates/system.json and
// resources/systems/libvirtdriver.py, at commit 2b51921.
func SushyTools() Profile {
	p := Generic()
	p.Name, p.Manufacturer, p.Vendor, p.Product = "sushy-tools", "Sushy Emulator", "", ""
	p.RedfishVersion, p.Registry = "1.5.0", "Base.1.0"
	p.Consoles = ConsoleRules{}
	p.Boot = BootRules{
		Targets:          []string{"Pxe", "Cd", "Hdd"},
		RestTarget:       "Hdd",
		RestEnabled:      enabledContinuous,
		AlwaysContinuous: true,
		ModeIsBIOS:       true,
		libvirt:          true,
	}
	p.Reset.Types = []string{"On", "ForceOff", "GracefulShutdown", "GracefulRestart", "ForceRestart", "Nmi", "ForceOn"}
	p.Session.None = true
	p.ETag.None = true
	p.Media.On = []Resource{ResourceSystem}
	p.Decorate = map[Resource]func(Hardware, Document){
		ResourceSystem: func(_ Hardware, d Document) { delete(d, "SerialNumber") },
	}
	return p
}

// showDomainBoot is bootDocument for sushy-tools.
func (s *Service) showDomainBoot(o Override) Document {
	const allowed = keyTarget + "@Redfish.AllowableValues"
	rules := s.profile.Boot
	d := Document{keyTarget: o.Target, keyEnabled: o.Enabled, allowed: rules.Targets}
	if rules.NoMode {
		return d
	}
	d[keyMode] = o.Mode
	if o.Mode == modeUEFI {
		d[allowed] = slices.Concat(rules.Targets, []string{targetHTTP})
		d[keyURI] = cmp.Or(o.HTTPBootURI, "None") // the template prints Python's None as a string
	}
	return d
}

// checkDomainBoot is checkBoot for sushy-tools.
func (s *Service) checkDomainBoot(given map[string]string) Answer {
	target := given[keyTarget]
	hasDevice := target == targetHTTP || slices.Contains(s.profile.Boot.Targets, target)
	switch {
	case target != "" && !hasDevice:
		return fail(http.StatusInternalServerError, s.message("GeneralError"), "The domain has no device for the target "+target+".")
	case target == "" && given[keyMode] == "" && given[keyURI] == "":
		return Answer{Status: http.StatusBadRequest, Body: "The request has no BootSourceOverrideTarget, BootSourceOverrideMode or HttpBootUri."}
	}
	return Answer{}
}

// mergeDomainBoot is merged for sushy-tools, which ignores Enabled, and imitates an HTTP boot by a CD or by PXE.
func mergeDomainBoot(o Override, given map[string]string) Override {
	o.Mode = cmp.Or(given[keyMode], o.Mode)
	switch target := given[keyTarget]; {
	case target == targetHTTP && given[keyURI] != "":
		o.Target = "Cd"
		o.HTTPBootURI = given[keyURI]
	case target == targetHTTP:
		o.Target = targetPxe
	case target == "Cd":
		o.Target = target
	case target != "":
		o.Target = target
		o.HTTPBootURI = ""
	}
	return o
}
