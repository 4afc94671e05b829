package bmc

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// libvirtGuests returns the kinds of guest behind sushy-tools.
func libvirtGuests() map[string]redfishtest.Config {
	withoutMode := redfishtest.SushyTools()
	withoutMode.Boot.NoMode = true
	withoutMaker := redfishtest.SushyTools() // as with its smaller feature sets
	withoutMaker.Manufacturer = ""
	return map[string]redfishtest.Config{
		"UEFI":            {Profile: redfishtest.SushyTools(), BootMode: "UEFI"},
		"named BIOS":      {Profile: redfishtest.SushyTools(), BootMode: "Legacy"},
		"default BIOS":    {Profile: withoutMode, BootMode: "Legacy"},
		"no manufacturer": {Profile: withoutMaker, BootMode: "Legacy"},
	}
}

func sentOverrides(t *testing.T, s *redfishtest.Service) []bootBody {
	t.Helper()
	var sent []bootBody
	for _, r := range s.Requests() {
		if r.Method != http.MethodPatch {
			continue
		}
		var patch struct{ Boot bootBody }
		if err := json.Unmarshal([]byte(r.Body), &patch); err != nil {
			t.Fatal(err)
		}
		sent = append(sent, patch.Boot)
	}
	return sent
}

// Even the mode that a guest has must not be named, because sushy-tools then replaces its loader and NVRAM.
func TestAGuestIsSentOnlyListedTargetsAndNoMode(t *testing.T) {
	t.Parallel()
	for name, guest := range libvirtGuests() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := service(t, guest)
			c := dial(t, configFor(t, s))
			_, errDisk := c.Arm(t.Context(), BootRequest{Kind: BootDisk})
			_, errNetwork := c.ArmNetworkBoot(t.Context())
			if err := errors.Join(errDisk, errNetwork, c.Disarm(t.Context()), c.Disarm(t.Context())); err != nil {
				t.Error(err)
			}
			want := []bootBody{{Target: "Hdd", Enabled: "Once"}, {Target: "Pxe", Enabled: "Once"}, {Target: "Hdd", Enabled: "Once"}}
			if got := sentOverrides(t, s); !slices.Equal(got, want) {
				t.Errorf("sent %v, want %v", got, want)
			}
			if got := s.Override(); got.Target != "Hdd" || got.Mode != guest.BootMode {
				t.Errorf("the guest ends with %+v", got)
			}
		})
	}
}

func TestARequestedFirmwareIsAnnouncedAndSet(t *testing.T) {
	t.Parallel()
	for name, guest := range libvirtGuests() {
		s := service(t, guest)
		cfg := configFor(t, s)
		cfg.BootMode = "uefi"
		c := dial(t, cfg)
		id, errIdentify := c.Identify(t.Context())
		_, errArm := c.ArmNetworkBoot(t.Context())
		if err := errors.Join(errIdentify, errArm); err != nil {
			t.Fatal(err)
		}
		announced := id.ModeChange.To == "UEFI"
		if announced != (guest.BootMode == "Legacy") || s.Override().Mode != "UEFI" {
			t.Errorf("%s: announced %+v, and the guest has %+v", name, id.ModeChange, s.Override())
		}
	}
}

func TestAnHTTPBootThatBecomesAnotherTargetIsTakenBack(t *testing.T) {
	t.Parallel()
	for _, uri := range []string{"", bootURI} {
		s := service(t, libvirtGuests()["UEFI"])
		now, err := dial(t, configFor(t, s)).Arm(t.Context(), BootRequest{Kind: BootHTTP, HTTPBootURI: uri})
		if !errors.Is(err, ErrOverrideNotKept) || strings.Contains(err.Error(), "bmc.bootMode") {
			t.Errorf("URI %q: error is %v", uri, err)
		}
		if now.Target != "Hdd" || s.Override().Target != "Hdd" {
			t.Errorf("URI %q: the result is %v, and the guest has %+v", uri, now, s.Override())
		}
	}
}

func TestRefusalsLeadToTheNextBodyButNeverToAGuessedMode(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusBadRequest, http.StatusInternalServerError} {
		s := newScript(t, one(machineShowing("Acme", `"BootSourceOverrideEnabled":"Once","BootSourceOverrideTarget":"Cd"`, ""), nil))
		s.on[patchOne] = func(body string, h http.Header) *reply {
			if !strings.Contains(body, "Hdd") {
				return &reply{status: status}
			}
			return s.showsWhatIsSent("/redfish/v1/Systems/1", "Acme", "")(body, h)
		}
		c := dial(t, s.config(t))
		if _, err := c.ArmNetworkBoot(t.Context()); !errors.Is(err, ErrOverrideRefused) {
			t.Errorf("arming with status %d: %v", status, err)
		}
		if err := c.ClearBootOverride(t.Context()); err != nil {
			t.Errorf("clearing with status %d: %v", status, err)
		}
		if sent := strings.Join(s.written(), "\n"); strings.Contains(sent, "Mode") {
			t.Errorf("with status %d, a mode was sent:\n%s", status, sent)
		}
	}
}

// The body without a mode, which a Supermicro takes for Legacy, may be the first that gets through.
func TestPassingServerErrorsDoNotChangeTheMode(t *testing.T) {
	t.Parallel()
	for failures := 1; failures <= 8; failures++ {
		s := newScript(t, one(machineShowing("Supermicro", restingUEFI, ""), nil))
		fail := first(failures, reply{status: http.StatusInternalServerError})
		s.on[patchOne] = func(body string, h http.Header) *reply {
			if failed := fail(body, h); failed != nil {
				return failed
			}
			if body == shortBody {
				body = strings.Replace(fullBody, "UEFI", "Legacy", 1)
			}
			return s.showsWhatIsSent("/redfish/v1/Systems/1", "Supermicro", "")(body, h)
		}
		if now, err := arm(t, s); err != nil || now.Mode != "UEFI" {
			t.Errorf("after %d errors: %v, %v", failures, now, err)
		}
	}
}
