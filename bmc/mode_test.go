package bmc

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

func TestTheModeOfTheBIOSChangesOnlyIfItIsAskedFor(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		profile     redfishtest.Profile
		bios, asked string
		kind        BootKind
		armed, then string // the modes of the armed boot and of the one after it
		announced   ModeChange
	}{
		"a Dell boots its disk":    {redfishtest.Dell(), "Legacy", "", BootDisk, "Legacy", "Legacy", ModeChange{}},
		"a Dell boots by PXE":      {redfishtest.Dell(), "Legacy", "", BootPXE, "Legacy", "Legacy", ModeChange{}},
		"an iDRAC 10":              {redfishtest.DellIDRAC10(), "Legacy", "", BootPXE, "Legacy", "Legacy", ModeChange{}},
		"a Dell has the mode":      {redfishtest.Dell(), "Legacy", "legacy", BootPXE, "Legacy", "Legacy", ModeChange{}},
		"a Dell is asked for UEFI": {redfishtest.Dell(), "Legacy", "uefi", BootPXE, "UEFI", "UEFI", ModeChange{"Legacy", "UEFI"}},
		"a Dell is asked for BIOS": {redfishtest.Dell(), "UEFI", "legacy", BootPXE, "Legacy", "Legacy", ModeChange{"UEFI", "Legacy"}},
		"a Dell boots a medium":    {redfishtest.Dell(), "Legacy", "uefi", BootMedia, "Legacy", "Legacy", ModeChange{}},
		"AMI, for one boot":        {redfishtest.AMI(), "Legacy", "", BootPXE, "UEFI", "Legacy", ModeChange{}},
		"Lenovo, for one boot":     {redfishtest.Lenovo(), "Legacy", "uefi", BootPXE, "UEFI", "Legacy", ModeChange{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			machine := &redfishtest.NullMachine{}
			cfg := configFor(t, service(t, redfishtest.Config{Profile: tt.profile, BootMode: tt.bios, Machine: machine}))
			if cfg.BootMode = tt.asked; tt.kind == BootMedia {
				cfg.Boot = BootMedia
			}
			c := dial(t, cfg)
			id, err := c.Identify(t.Context())
			text, errWrite := json.Marshal(id)
			var read Identity
			if err := errors.Join(err, errWrite, json.Unmarshal(text, &read)); err != nil || read.ModeChange != tt.announced {
				t.Errorf("announced %+v, want %+v; error %v", read.ModeChange, tt.announced, err)
			}
			_, err = c.Arm(t.Context(), BootRequest{Kind: tt.kind, MediaURI: "http://192.0.2.1/talos.iso"})
			if err := errors.Join(err, c.PowerOn(t.Context()), c.Disarm(t.Context()), c.PowerCycle(t.Context())); err != nil {
				t.Fatal(err)
			}
			if boots := machine.Boots(); len(boots) != 2 || boots[0].Mode != tt.armed || boots[1].Mode != tt.then {
				t.Errorf("it booted %+v, want %s and then %s", boots, tt.armed, tt.then)
			}
		})
	}
}

func TestAnHTTPBootDoesNotTakeADellOutOfLegacyMode(t *testing.T) {
	t.Parallel()
	s := service(t, redfishtest.Config{Profile: redfishtest.Dell(), BootMode: "Legacy"})
	c, before := dial(t, configFor(t, s)), s.Override()
	for _, uri := range []string{"", "http://192.0.2.1/ipxe.efi"} {
		if _, err := c.Arm(t.Context(), BootRequest{Kind: BootHTTP, HTTPBootURI: uri}); !errors.Is(err, errLegacyBIOS) || s.Override() != before {
			t.Errorf("URI %q: the override is %+v, error %v", uri, s.Override(), err)
		}
	}
}
