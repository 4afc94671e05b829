package cli_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
)

func loadOnlyBMC(t *testing.T, f *fleet.Fleet) inventory.BMC {
	t.Helper()
	tree, findings, err := inventory.Load(filepath.Join(folderOf(f), "nodes"))
	if err != nil || findings.HasErrors() || len(tree.Nodes) != 1 {
		t.Fatalf("want one valid node, got %+v: %v, %v", tree, findings, err)
	}
	return tree.Nodes[0].BMC
}

// The reboot after the installer tries the network first, because a running guest keeps its boot order.
func TestAGuestBehindSushyToolsBecomesReadyWithOnePowerOn(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{
		Profile: redfishtest.SushyTools(), PerChassis: 1, MachineConfigs: true, Clusters: []fleet.Cluster{{Name: "demo", ControlPlanes: 1}},
	})
	m := f.Machines()[0]
	edit(t, f, "nodes/demo/node-01.yaml", "serial: "+m.Hardware.Serial, "")
	r, last := installDemo(t, f)
	if e := last[m.Name]; e.State != "Ready" || m.BMC().PowerOns() != 1 || m.BMC().Override().Target != "Hdd" {
		t.Errorf("it ended %s after %d power-ons with %+v\n%s%s", e.State, m.BMC().PowerOns(), m.BMC().Override(), r.out, r.err)
	}
}

func TestSystemsAreShownByNameAndChosenByTheirURL(t *testing.T) {
	t.Parallel()
	profile := redfishtest.SushyTools().With(redfishtest.ResourceSystem, func(_ redfishtest.Hardware, d redfishtest.Document) {
		d["Name"] = "mailserver"
		delete(d, "Model")
	})
	profile.Extra = redfishtest.Blade("2", redfishtest.Hardware{Model: "B1", UUID: "7a1e0000-0000-4000-8000-0cc47a0000ff"})
	f := startFleet(t, fleet.Config{Nodes: 1, Profile: profile})
	forget(t, f, nil)
	plain := httptest.NewServer(f.Machines()[0].BMC())
	defer plain.Close()
	scan := []string{"inventory", "discover", "--config", f.ConfigFile(), "--cluster", "demo", "--install", "--bmc"}

	all := provision(t, append(scan, plain.URL)...)
	all.says(t, exitDone, "mailserver", "Blade 2")
	if strings.Contains(all.err, "failed") {
		t.Errorf("a successful scan reports a failure:\n%s", all.err)
	}
	first := plain.URL + "/redfish/v1/Systems/1"
	second := plain.URL + "/redfish/v1/Systems/2"
	provision(t, append(scan, first, "--write")...).says(t, exitDone)
	if b := loadOnlyBMC(t, f); b.Address != plain.URL || b.System != "1" {
		t.Errorf("the node has the BMC %+v", b)
	}
	provision(t, append(scan, first+","+second)...).says(t, exitDone, "new nodes: 1, updated: 0, unchanged: 1")
	provision(t, "plan", "--config", f.ConfigFile(), "--cluster", "demo").says(t, exitDone, "mailserver")
	password := filepath.Join(folderOf(f), "bmc-password")
	provision(t, "bmc", "info", "--address", second, "--username", "provisioner", "--password-file", password).says(t, exitDone, "Blade 2")
}

func TestTheProposedBasicAuthenticationWorksAndIsSaved(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	m := f.Machines()[0]
	m.BMC().Inject(redfishtest.Fault{Method: http.MethodPost, Path: "/redfish/v1/SessionService/Sessions", Action: redfishtest.Respond(http.StatusUnauthorized, "")})
	forget(t, f, nil)
	provision(t, adHoc(f, m, "info")...).says(t, exitFailed, "pass --basic-auth")
	provision(t, adHoc(f, m, "info", "--basic-auth")...).says(t, exitDone)
	discover(t, f).says(t, exitFailed, "--basic-auth")
	discover(t, f, "--basic-auth", "--write").says(t, exitDone)
	provision(t, onFleet(f, "node-01", "power", "status")...).says(t, exitDone)
}

func TestDiscoverPinsAKeyButReplacesNoPinUnconfirmed(t *testing.T) {
	t.Parallel()
	const other = "sha256//fOiRM87wtR+Z5SMTvDh5vZ6+MQdb2c4iJMDAeL8lug="
	f := startFleet(t, fleet.Config{Nodes: 1})
	discover(t, f, "--pin", "--write").says(t, exitDone)
	pinned := loadOnlyBMC(t, f).Fingerprint
	if pinned == "" {
		t.Fatal("no key was pinned")
	}
	provision(t, onFleet(f, "node-01", "power", "status")...).says(t, exitDone)
	edit(t, f, "nodes/demo/node-01.yaml", pinned, other)
	discover(t, f, "--pin", "--insecure", "--write").says(t, exitRefused, pinned)
	if got := loadOnlyBMC(t, f).Fingerprint; got != other {
		t.Errorf("the pin became %s", got)
	}
}

func TestI1ABMCWithoutIdentityIsHeldWithAdviceThatWorks(t *testing.T) {
	t.Parallel()
	blank := func(_ redfishtest.Hardware, d redfishtest.Document) {
		d["SerialNumber"] = ""
		d["UUID"] = nil
	}
	profile := redfishtest.AMI().With(redfishtest.ResourceSystem, blank).With(redfishtest.ResourceChassis, blank)
	profile.NoInterfaces = true
	f := startFleet(t, fleet.Config{Nodes: 1, Profile: profile})
	discover(t, f).says(t, exitDone, "ipmi://", "bmc: null")
	if n := planned(t, f, "demo")["node-01"]; n.Action != api.ActionHold || !strings.Contains(n.Hint, "bmc: null") {
		t.Errorf("the plan is %s: %s; %s", n.Action, n.Reason, n.Hint)
	}
	forget(t, f, func(m *fleet.Machine) string { return "install: true\nbmc: null\nmac: " + m.Hardware.MACs[0] + "\n" })
	if n := planned(t, f, "demo")["node-01"]; n.Action != api.ActionInstall {
		t.Errorf("without the BMC, the plan is %s: %s", n.Action, n.Reason)
	}
}
