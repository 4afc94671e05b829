package cli_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
)

// Machines with Secure Boot load their signed image by UEFI HTTP boot. They take the URL from their
// BMC, or from DHCP if the BMC accepts no URL. They never load iPXE, because they would refuse it.
func TestMachinesWithSecureBootAreInstalled(t *testing.T) {
	t.Parallel()
	noURI := redfishtest.Supermicro()
	noURI.Boot.NoHTTPBootURI = true
	for name, tc := range map[string]struct {
		profile redfishtest.Profile
		target  string
		uri     bool
	}{
		"BMCs that are told a URI":        {redfishtest.Supermicro(), "UefiHttp", true},
		"BMCs that leave the URI to DHCP": {noURI, "UefiHttp", false},
		"BMCs without UEFI HTTP boot":     {redfishtest.OpenBMC(), "Pxe", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{Nodes: 3, Profile: tc.profile, Adjust: func(m *fleet.Machine) { m.SecureBoot = m.Name != "node-03" }})
			r, last := installDemo(t, f)
			for _, m := range f.Machines() {
				boots := m.Boots()
				if e := last[m.Name]; r.status != exitDone || e.State != "Maintenance" || len(boots) != 1 {
					t.Errorf("status %d, %s ended %s after %+v: %s %s\n%s", r.status, m.Name, e.State, boots, e.Message, e.Error, r.err)
					continue
				}
				boot, want := startOf(boots[0]), start{Target: tc.target, Program: "amd64.efi", Version: "v1.13.9", Address: m.IP.String()}
				if !m.SecureBoot { // it loads iPXE as usual, and gets its address by an argument
					want = start{Target: "Pxe", Program: "snponly.efi", Version: "v1.13.9", Address: boot.Address, Arguments: true}
				}
				if tc.uri && m.SecureBoot {
					want.URI = "http://" + f.Controller() + "/uki/" + identity.NormalizeUUID(m.Hardware.UUID) + "/amd64.efi"
				}
				if boot != want {
					t.Errorf("%s booted %+v, want %+v", m.Name, boot, want)
				}
				if resets := m.BMC().PowerOns(); resets != 1 {
					t.Errorf("%s was powered on %d times", m.Name, resets)
				}
			}
			if !strings.Contains(r.out, "its image was downloaded") {
				t.Errorf("no event reports the signed image:\n%s", r.out)
			}
			// The first two machines share one image. The third needs a kernel and an initramfs.
			if n := f.Fetches(); n != 3 {
				t.Errorf("the Image Factory was asked %d times, want 3", n)
			}
			noSessions(t, f)
		})
	}
}

// start describes how a machine booted.
type start struct {
	Target, URI, Program, Version string
	Address                       string // by DHCP
	Arguments                     bool   // whether the kernel got any
}

func startOf(b fleet.Booted) start {
	return start{b.Target, b.URI, b.Program, b.Version, b.Leased.String(), b.Cmdline != ""}
}

// I3: a machine that a run did not arm gets no image, whatever its firmware asks for. It continues
// with its disk.
func TestI3AMachineWithSecureBootThatIsNotArmedBootsItsDisk(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, Adjust: func(m *fleet.Machine) {
		m.SecureBoot = true
		m.Install, m.NetworkFirst = m.Name == "node-01", true
	}})
	bystander := f.Machines()[1]
	run := make(chan result, 1)
	go func() {
		r, _ := installDemo(t, f)
		run <- r
	}()
	if err := bystander.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
		t.Fatal(err)
	}
	if r := <-run; r.status != exitDone {
		t.Fatalf("status %d: %s", r.status, r.err)
	}
	for len(bystander.Boots()) == 0 { // its firmware takes some time to give up
		select {
		case <-t.Context().Done():
			t.Fatal("node-02 never finished its boot")
		case <-time.After(20 * time.Millisecond):
		}
	}
	for _, boot := range bystander.Boots() {
		if boot.Version != "" || boot.Program == "amd64.efi" {
			t.Errorf("node-02 booted %+v", boot)
		}
	}
	untouched(t, bystander)
}

// The program refuses what a signed image would ignore, before it touches any machine.
func TestArgumentsThatASignedImageIgnoresEndARunBeforeItBegins(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Adjust: func(m *fleet.Machine) { m.SecureBoot = true }})
	edit(t, f, "nodes/demo/node-01.yaml", "secureBoot: true", "secureBoot: true\nkernelArgs: talos.platform=metal net.ifnames=0\nvlan: 12")
	r, _ := installDemo(t, f)
	wants(t, r, exitUsage, "its signed image ignores the kernel arguments net.ifnames=0", "so it would boot without vlan 12")
	untouched(t, f.Machines()...)
}

// A plan names the signed image, and the id that was computed from a schematic.
func TestAPlanKnowsTheIDOfASchematic(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Adjust: func(m *fleet.Machine) { m.SecureBoot = true }})
	edit(t, f, "nodes/_defaults.yaml", "schematicID: "+fleet.VanillaSchematic, noapicSchematic)
	edit(t, f, "nodes/demo/node-01.yaml", "secureBoot: true", "secureBoot: true\nkernelArgs: noapic nolapic")
	r := provision(t, "plan", "--config", f.ConfigFile(), "--cluster", "demo", "-o", "json")
	var plan api.Plan
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil || r.status != exitDone || len(plan.Nodes) != 1 {
		t.Fatalf("status %d, %v:\n%s%s", r.status, err, r.out, r.err)
	}
	if n := plan.Nodes[0]; n.SchematicID != noapicID || !n.SecureBoot || n.KernelArgs != "" {
		t.Errorf("planned %+v", n)
	}
}
