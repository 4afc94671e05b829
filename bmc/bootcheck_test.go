package bmc

import (
	"net/http"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

type properties = redfishtest.Document

func withBIOS(p redfishtest.Profile, attributes properties) redfishtest.Profile {
	return p.Showing("Bios", properties{"Attributes": attributes})
}

func withSystem(p redfishtest.Profile, name string, value any) redfishtest.Profile {
	return p.With(redfishtest.ResourceSystem, func(_ redfishtest.Hardware, d properties) { d[name] = value })
}

func TestWhatSpeaksAgainstABootIsFoundBeforehand(t *testing.T) {
	t.Parallel()
	dell, generic := redfishtest.Dell(), redfishtest.Generic()
	noPXE := properties{"PxeDev1EnDis": "Disabled", "PxeDev2EnDis": "Disabled", "PxeDev1VlanEnDis": "Enabled", "HttpDev1EnDis": "Enabled"}
	secure := func(on any, mode string) redfishtest.Profile {
		return generic.Showing("SecureBoot", properties{"SecureBootEnable": on, "SecureBootMode": mode, "Name": 7})
	}
	pending := dell.Showing("Bios", properties{"Attributes": noPXE, "@Redfish.Settings": properties{"SettingsObject": properties{"@odata.id": "/redfish/v1/Next"}}})
	pending.Extra = []redfishtest.Extra{{Path: "/redfish/v1/Next", Document: properties{"Attributes": properties{"PxeDev2EnDis": "Enabled"}}}}
	port := func(id string) redfishtest.Profile {
		return withBIOS(dell, properties{"PxeDev1EnDis": "Enabled", "PxeDev1Interface": "EthernetInterfaces/" + id, "PxeDev2EnDis": "Disabled", "PxeDev2Interface": "EthernetInterfaces/2"})
	}
	for name, tt := range map[string]struct {
		profile        redfishtest.Profile
		bios, asked    string
		kind           BootKind
		signed, denied bool
		names          string // a part of the only finding; empty if there is none
		certain        bool
	}{
		"a Dell without PXE":        {profile: withBIOS(dell, noPXE), names: "PxeDev1EnDis, PxeDev2EnDis", certain: true},
		"the same by HTTP":          {profile: withBIOS(dell, noPXE), kind: BootHTTP},
		"the same by a medium":      {profile: withBIOS(dell, noPXE), kind: BootMedia},
		"the same in legacy mode":   {profile: withBIOS(dell, noPXE), bios: "Legacy"},
		"the same, but unreadable":  {profile: withBIOS(dell, noPXE), denied: true},
		"the same, but corrected":   {profile: pending, names: "pending"},
		"PXE on the node's port":    {profile: port("2")},
		"PXE on another port":       {profile: port("1"), names: "PxeDev#Interface"},
		"a legacy Dell by HTTP":     {profile: dell, bios: "Legacy", kind: BootHTTP, names: "legacy", certain: true},
		"the same, to be changed":   {profile: dell, bios: "Legacy", asked: "uefi", kind: BootHTTP},
		"Legacy only at rest":       {profile: redfishtest.AMI(), bios: "Legacy", kind: BootHTTP},
		"an HPE in legacy mode":     {profile: withBIOS(redfishtest.HPE(), properties{"BootMode": "LegacyBios"}), names: "BootMode=LegacyBios"},
		"an HPE without a port":     {profile: withBIOS(redfishtest.HPE(), properties{"Slot1NicBoot1": "Disabled"}), names: "Slot1NicBoot1"},
		"a Lenovo":                  {profile: withBIOS(redfishtest.Lenovo(), properties{"NetworkStackSettings_IPv4PXESupport": "Disabled"}), names: "IPv4PXESupport", certain: true},
		"a Supermicro":              {profile: withBIOS(redfishtest.Supermicro(), properties{"NetworkStack_00F3": "Disabled"}), names: "NetworkStack_00F3", certain: true},
		"a Supermicro with #":       {profile: withBIOS(redfishtest.Supermicro(), properties{"IPv4PXESupport#00F6": "Disabled", "IPv6PXESupport#00F8": "Enabled"}), names: "IPv4PXESupport#00F6", certain: true},
		"a number is not guessed":   {profile: withBIOS(redfishtest.AMI(), properties{"Ipv4Pxe": 0})},
		"no override":               {profile: withSystem(generic, "Boot", properties{"BootOrder": []string{"Boot0001"}}), names: "no boot override", certain: true},
		"other targets":             {profile: withSystem(generic, "Boot", properties{"BootSourceOverrideTarget@Redfish.AllowableValues": []string{"Hdd", "Cd"}}), names: "Hdd, Cd"},
		"Secure Boot and iPXE":      {profile: secure(true, "UserMode"), names: "SecureBootEnable", certain: true},
		"Secure Boot without keys":  {profile: secure(true, "SetupMode")},
		"Secure Boot as wanted":     {profile: secure(true, "UserMode"), kind: BootHTTP, signed: true},
		"Secure Boot is off":        {profile: secure(false, "UserMode"), kind: BootHTTP, signed: true, names: "signatures"},
		"Secure Boot is not stated": {profile: secure(nil, ""), kind: BootHTTP, signed: true},
		"critical health":           {profile: withSystem(generic, "Status", properties{"Health": "OK", "HealthRollup": "Critical"}), names: "Critical"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			macs := []string{"0c:c4:7a:00:00:01", "0c:c4:7a:00:00:02"}
			s := service(t, redfishtest.Config{Profile: tt.profile, BootMode: tt.bios, MACs: macs})
			if tt.denied {
				s.Inject(redfishtest.Fault{Path: s.SystemPath() + "/Bios", Action: redfishtest.Respond(http.StatusForbidden, "")})
			}
			cfg := configFor(t, s)
			cfg.BootMode, cfg.Expected.MACs = tt.asked, macs[1:]
			c := dial(t, cfg)
			kind, _ := ParseBootKind(string(tt.kind))
			if _, err := c.Identify(t.Context()); err != nil {
				t.Fatal(err)
			}
			found := c.CheckBoot(t.Context(), kind, tt.signed)
			if len(found) != min(len(tt.names), 1) || len(found) == 1 && (found[0].Certain != tt.certain || !strings.Contains(found[0].Text, tt.names)) {
				t.Errorf("found %#v", found)
			}
		})
	}
}

func TestCardsAreFoundIfABMCFailsToExpandThem(t *testing.T) {
	t.Parallel()
	p := redfishtest.Generic()
	p.Expands = true
	for _, answer := range []redfishtest.Action{
		redfishtest.Respond(http.StatusInternalServerError, ""), redfishtest.Respond(http.StatusOK, `{"Members":[]}`),
		redfishtest.Respond(http.StatusOK, `{"Members":[{"@odata.id":"/redfish/v1/Systems/`+p.SystemID+`/EthernetInterfaces/1","Id":"1"}]}`),
	} {
		s := service(t, redfishtest.Config{Profile: p, MACs: []string{"0c:c4:7a:00:00:01"}})
		s.Inject(redfishtest.Fault{Path: s.SystemPath() + "/EthernetInterfaces", Times: 1, Action: answer})
		if id, err := dial(t, configFor(t, s)).Identify(t.Context()); err != nil || len(id.Facts.MACs) != 1 {
			t.Errorf("%v: %v", id.Facts.MACs, err)
		}
	}
}
