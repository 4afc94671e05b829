package cli_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
)

// drawn is a machine that a seed has chosen. It has a vendor, habits that BMCs of several makers
// have, and a way of booting that the BMC supports.
type drawn struct {
	profile redfishtest.Profile
	habits  []string
	boot    string
	answers []redfishtest.Fault
}

// incomplete is a habit for systems with a serial only. Without a serial, the document of the
// system would be useless: nobody could tell whether the serial is missing because of the error
// (I1).
const incomplete = "complete with 500"

var withoutSerial = []string{redfishtest.NVIDIA().Name, redfishtest.SushyTools().Name}

// oddAnswers returns habits of log-ins and of errors that any BMC may have.
func oddAnswers(seed uint64) map[string]redfishtest.Fault {
	const failed, done = "Base.1.13.InternalError", "Base.1.13.Success"
	return map[string]redfishtest.Fault{
		"redirected log-in": {Method: http.MethodPost, Path: "/redfish/v1/SessionService/Sessions", Action: redfishtest.RedirectToSlash(http.StatusPermanentRedirect)},
		incomplete:          {Method: http.MethodGet, Path: "/redfish/v1/Systems/*", Action: redfishtest.AddError(http.StatusInternalServerError, redfishtest.ErrorBody(failed, failed, "One source failed."))},
		"success as error":  {Method: http.MethodPost, Path: "/redfish/v1/Systems/**", Action: redfishtest.SayInstead(http.StatusOK, redfishtest.ErrorBody(done, done, "It is done."))},
		"slow":              {Share: 0.2, Seed: seed, Action: redfishtest.Delay(300 * time.Millisecond)},
	}
}

func drawVendors(seed uint64, nodes int) []drawn {
	random := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // repeatable on purpose
	profiles, habits := redfishtest.Profiles(), redfishtest.Habits()
	all := make([]drawn, nodes)
	for i := range all {
		d := drawn{profile: profiles[random.IntN(len(profiles))]}
		for _, h := range habits {
			if random.IntN(4) == 0 {
				d.profile, d.habits = h.Apply(d.profile), append(d.habits, h.Name)
			}
		}
		faults := oddAnswers(random.Uint64())
		for _, name := range slices.Sorted(maps.Keys(faults)) {
			if random.IntN(4) == 0 && (name != incomplete || !slices.Contains(withoutSerial, d.profile.Name)) {
				d.answers, d.habits = append(d.answers, faults[name]), append(d.habits, name)
			}
		}
		boots := []string{"pxe", "pxe"}
		if targets := strings.Join(append(d.profile.Boot.Targets, d.profile.Boot.Unlisted...), " "); strings.Contains(targets, "UefiHttp") {
			boots = append(boots, "uefi-http")
		}
		if !d.profile.Media.None {
			boots = append(boots, "virtual-media")
		}
		d.boot = boots[random.IntN(len(boots))]
		all[i] = d
	}
	return all
}

// A BMC may treat orders in any way. If it works at all, its machine gets to maintenance with one
// power cycle, and keeps neither override nor medium. VENDOR_SEEDS="1 2 3" runs these seeds with
// 200 machines each. Without it, a few seeds run with fewer machines.
func TestMachinesOfAnyVendorAndHabitGetToMaintenance(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "installs many machines")
	seeds, nodes := []string{"1", "2", "3"}, 30
	if given := strings.Fields(os.Getenv("VENDOR_SEEDS")); len(given) > 0 {
		seeds, nodes = given, 200
	}
	for _, text := range seeds {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("VENDOR_SEEDS: %v", err)
		}
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			draws, byName := drawVendors(seed, nodes), map[string]drawn{}
			f := startFleet(t, fleet.Config{
				Nodes: nodes, PerChassis: 1, Seed: seed, SharedBMCs: true, BootTimeout: 15 * time.Minute, // a host may be busy
				Draw: func(i int) redfishtest.Profile { return draws[i].profile },
				Adjust: func(m *fleet.Machine) {
					d := draws[len(byName)]
					byName[m.Name], m.BootKind = d, d.boot
					m.Hardware.ChassisSerial = "" // a rack server has one serial
				},
			})
			for i, m := range f.Machines() {
				for _, fault := range draws[i].answers {
					m.BMC().Inject(fault)
				}
			}
			edit(t, f, "provision.yaml", "parallel: 8", "parallel: 200")
			r, last := installDemo(t, f)
			if r.status != exitDone {
				t.Errorf("status %d: %s", r.status, r.err)
			}
			for _, m := range f.Machines() {
				d, e, b := byName[m.Name], last[m.Name], m.BMC()
				cleared := b.Override().Enabled == "Disabled"
				if d.profile.Name == redfishtest.SushyTools().Name { // it has only a boot order
					cleared = b.Override().Target == "Hdd"
				}
				if e.State != "Maintenance" || b.PowerOns() != 1 || !cleared || b.Media() != "" {
					t.Errorf("%s, a %s with %v that boots by %s, ended %s after %d power-ons with the override %+v and the medium %q: %s %s",
						m.Name, d.profile.Name, d.habits, d.boot, e.State, b.PowerOns(), b.Override(), b.Media(), e.Message, e.Error)
				}
			}
			noSessions(t, f)
		})
	}
}

// I4, I8: some BMCs keep an override for every boot. The program takes it back, even in a run that
// continues after a kill.
func TestI8AnOverrideThatItsBMCKeepsIsTakenBackAfterAKill(t *testing.T) {
	t.Parallel()
	p := redfishtest.Supermicro()
	p.Boot.AlwaysContinuous = true
	for state, message := range map[string]string{"Armed": "", "PowerCycled": "", "Booting": kernelLoaded} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{Nodes: 1, Profile: p})
			resume := pauseAfter(f.Machines()[0], reaches(state, message))
			first := startProcess(t, f)
			first.await(state, reaches(state, message))
			if err := first.cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			first.end()
			bmc := f.Machines()[0].BMC()
			if o := bmc.Override(); o.Enabled != "Continuous" {
				t.Errorf("the override of the killed run is %+v", o)
			}
			second := startProcess(t, f)
			second.resumeUntilUp(resume)
			if status := second.end(); status != exitDone || bmc.PowerOns() != 1 || bmc.Override().Enabled != "Disabled" {
				t.Errorf("status %d, %d power-ons, and the override is %+v", status, bmc.PowerOns(), bmc.Override())
			}
		})
	}
}

// I12: if a BMC cannot do something, the program says so before it touches any power.
func TestI12ABootThatTheBMCCannotDoIsRefusedBeforeAnyPower(t *testing.T) {
	t.Parallel()
	for kind, p := range map[string]redfishtest.Profile{"virtual-media": redfishtest.NVIDIA(), "uefi-http": redfishtest.Lenovo()} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{Nodes: 1, PerChassis: 1, Profile: p, Adjust: func(m *fleet.Machine) { m.BootKind = kind }})
			r, last := installDemo(t, f)
			if e := last["node-01"]; r.status != exitFailed || e.State != "Failed" || e.Error == "" {
				t.Errorf("status %d, node-01 ended %+v", r.status, e)
			}
			untouched(t, f.Machines()...)
			noSessions(t, f)
		})
	}
}

// People copy these values into their inventory, so none of them may be a placeholder.
func TestBMCInfoShowsNoPlaceholder(t *testing.T) {
	t.Parallel()
	const uuid = "00020003-0004-0005-0006-000700080009"
	f := startFleet(t, fleet.Config{Nodes: 1, Adjust: func(m *fleet.Machine) { m.Hardware.UUID = uuid }})
	for _, format := range []string{"table", "json"} {
		r := provision(t, onFleet(f, "node-01", "info", "-o", format)...)
		if r.status != exitDone || strings.Contains(r.out, uuid) {
			t.Errorf("status %d:\n%s%s", r.status, r.out, r.err)
		}
	}
}
