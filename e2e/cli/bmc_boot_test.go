package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/job/outofband"
)

func TestBMCBoot(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	b := f.Machines()[0].BMC()
	for _, tt := range []struct {
		args []string
		want redfishtest.Override
		disk string
	}{
		{[]string{"pxe"}, redfishtest.Override{Target: "Pxe", Enabled: "Once", Mode: "UEFI"}, ""},
		{[]string{"http", "http://192.0.2.1/ipxe.efi"}, redfishtest.Override{Target: "UefiHttp", Enabled: "Once", Mode: "UEFI", HTTPBootURI: "http://192.0.2.1/ipxe.efi"}, ""},
		{[]string{"disk"}, redfishtest.Override{Target: "Hdd", Enabled: "Once", Mode: "UEFI"}, ""},
		{[]string{"clear"}, redfishtest.Override{Target: "Pxe", Enabled: "Disabled", Mode: "UEFI"}, ""},
	} {
		r := provision(t, onFleet(f, "node-01", append([]string{"boot"}, tt.args...)...)...)
		if r.status != exitDone || !strings.Contains(r.out, "done") {
			t.Errorf("%v: status %d: %s%s", tt.args, r.status, r.out, r.err)
		}
		got := b.Override()
		if tt.args[0] == "disk" {
			got.HTTPBootURI = "" // the URI has no meaning for this target
		}
		if got != tt.want {
			t.Errorf("%v: override %+v, want %+v", tt.args, got, tt.want)
		}
	}
	const iso = "http://192.0.2.1/metal-amd64.iso"
	r := provision(t, onFleet(f, "node-01", "boot", "media", iso, "-o", "json")...)
	var one outofband.Result
	if err := json.Unmarshal([]byte(r.out), &one); err != nil || one.Outcome != "done" || one.Boot == nil || one.Boot.Enabled != "Once" {
		t.Errorf("boot media: %v in %s", err, r.out)
	}
	if b.Media() != iso || !strings.Contains(b.Override().Target, "Cd") {
		t.Errorf("media %q, override %+v", b.Media(), b.Override())
	}
	untouched(t, f.Machines()...)
	noSessions(t, f)
}

func TestBMCMedia(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	const iso = "http://192.0.2.1/metal-amd64.iso"
	for _, step := range []struct {
		args  []string
		media string
		shows string
	}{
		{[]string{"list"}, "", "empty"},
		{[]string{"insert", iso}, iso, iso},
		{[]string{"list"}, iso, iso},
		{[]string{"eject"}, "", "empty"},
	} {
		r := provision(t, onFleet(f, "", append([]string{"media"}, step.args...)...)...)
		if r.status != exitDone || strings.Count(r.out, step.shows) != 2 {
			t.Errorf("%v: status %d\n%s%s", step.args, r.status, r.out, r.err)
		}
		for _, m := range f.Machines() {
			if m.BMC().Media() != step.media {
				t.Errorf("%v: %s has %q", step.args, m.Name, m.BMC().Media())
			}
		}
	}
	untouched(t, f.Machines()...)
	noSessions(t, f)
}

// Some BMCs turn a boot override for one boot into one for every boot. The program must warn of
// this and name the command that removes the override.
func TestBMCBootTellsOfAnOverrideThatStays(t *testing.T) {
	t.Parallel()
	p := redfishtest.Supermicro()
	p.Boot.AlwaysContinuous = true
	f := startFleet(t, fleet.Config{Nodes: 1, Profile: p})
	r := provision(t, onFleet(f, "node-01", "boot", "disk")...)
	wants(t, r, exitDone, "node-01: warning: this BMC keeps the boot override for every boot", "provision bmc boot clear --node node-01")
	if r = provision(t, onFleet(f, "node-01", "boot", "clear")...); r.status != exitDone || strings.Contains(r.err, "warning") {
		t.Errorf("status %d: %s", r.status, r.err)
	}
	if now := f.Machines()[0].BMC().Override(); now.Enabled != "Disabled" {
		t.Errorf("the override is %+v, want it disabled", now)
	}
}

// If the boot URI cannot be set, the command fails and leaves the earlier override in place.
func TestBMCBootFailsWhereTheURICannotBeSet(t *testing.T) {
	t.Parallel()
	p := redfishtest.Supermicro()
	p.Boot.NoHTTPBootURI = true
	f := startFleet(t, fleet.Config{Nodes: 1, Profile: p})
	before := redfishtest.Override{Target: "Hdd", Enabled: "Once", Mode: "UEFI"}
	f.Machines()[0].BMC().SetOverride(before)
	r := provision(t, onFleet(f, "node-01", "boot", "http", "http://192.0.2.1/ipxe.efi")...)
	wants(t, r, exitFailed, "this BMC does not accept a boot URI", "HttpBootUri")
	if now := f.Machines()[0].BMC().Override(); now != before || strings.Contains(r.out, "done") {
		t.Errorf("the override is %+v after:\n%s", now, r.out)
	}
}
