package cli_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/stopwatch"
)

// silentBMC starts a server that accepts connections and says nothing on them. It returns the
// address.
func silentBMC(t *testing.T) (address string) {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // the kernel accepts connections for a listener without a server
	return l.Addr().String()
}

// One BMC that hangs does not stop the plan for the other nodes. The user sees for which node the
// program waits.
func TestAPlanIsMadeWithoutTheBMCThatSaysNothing(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits until a timeout has passed")
	inTLS := func(f *fleet.Fleet, m *fleet.Machine) {
		edit(t, f, "nodes/demo/"+m.Name+".yaml", m.BMC().URL(), "https://"+silentBMC(t))
	}
	inHTTP := func(_ *fleet.Fleet, m *fleet.Machine) {
		m.BMC().Inject(redfishtest.Fault{Action: redfishtest.Delay(time.Hour)})
	}
	for name, test := range map[string]struct {
		hang   func(*fleet.Fleet, *fleet.Machine)
		daemon bool
	}{"in TLS": {inTLS, false}, "in HTTP": {inHTTP, false}, "in HTTP, through a daemon": {inHTTP, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{Nodes: 12})
			test.hang(f, f.Machines()[6])
			if test.daemon {
				startDaemon(t, f)
			}
			elapsed := stopwatch.Start(t)
			r := provision(t, "plan", "--config", f.ConfigFile(), "--cluster", "demo")
			// A BMC has ten seconds to answer. The rest is for a host that runs many tests at once.
			if took := elapsed(); took > 30*time.Second {
				t.Errorf("it took %s", took)
			}
			if r.status != exitFailed || !strings.Contains(r.out, "11 to install") || !strings.Contains(r.out, "1 blocked") {
				t.Errorf("status %d\n%s%s", r.status, r.out, r.err)
			}
			if !strings.Contains(r.out, "\nnode-07: ") || !strings.Contains(r.out, "accepts connections") {
				t.Errorf("the silent BMC is not named:\n%s", r.out)
			}
			if !strings.Contains(r.err, "\n11/12 nodes, waiting for the BMCs of node-07\n") {
				t.Errorf("the output does not say for which node it waits:\n%s", r.err)
			}
		})
	}
}

// If a variable for a password is not set, the program reports it once, with the number of nodes
// that need it. This is not the fault of a BMC, so no BMC is asked.
func TestAPasswordThatIsNotSetIsToldOnce(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 8})
	for _, m := range f.Machines()[:6] {
		edit(t, f, "nodes/demo/"+m.Name+".yaml", "bmc:\n", "bmc:\n  passwordFile: null\n  passwordEnv: RACK_PW_OF_THE_TEST\n")
	}
	for _, args := range [][]string{{"plan"}, {"plan", "-o", "markdown"}, {"bmc", "power", "status"}, {"bmc", "info"}} {
		r := provision(t, slices.Concat(args, []string{"--config", f.ConfigFile(), "--cluster", "demo"})...)
		told := strings.ReplaceAll(r.out+r.err, `\`, "")
		if r.status != exitFailed || strings.Count(told, "RACK_PW_OF_THE_TEST") != 1 {
			t.Errorf("%v: status %d\n%s", args, r.status, told)
		}
		for _, want := range []string{"6 nodes, node-[01-06]", "RACK_PW_OF_THE_TEST is not set: export it"} {
			if !strings.Contains(told, want) {
				t.Errorf("%v does not say %q:\n%s", args, want, told)
			}
		}
		if strings.Contains(told, "refused") || strings.Contains(told, bmc.ErrUnauthorized.Error()) || strings.Contains(told, "attempt") || strings.Contains(told, "lockout") {
			t.Errorf("%v blames a BMC:\n%s", args, told)
		}
	}
	for i, m := range f.Machines() {
		if asked := len(m.BMC().Requests()) > 0; asked != (i >= 6) {
			t.Errorf("the BMC of %s was asked: %t", m.Name, asked)
		}
	}
	noSessions(t, f)
}

// I10: the plan for twelve nodes behind one BMC needs one log-in. A wrong password is tried once.
func TestI10NodesBehindOneBMCShareTheirLogIn(t *testing.T) {
	t.Parallel()
	s, plan := enclosure(t, redfishtest.DefaultPassword)
	// The last client logs out, so a node whose turn comes after all others have ended logs in again.
	if plan.status != exitDone || strings.Count(plan.out, " install ") != enclosed || s.Logins() > enclosed/3 || s.MaxInFlight() != 1 || s.OpenSessions() != 0 {
		t.Errorf("%d log-ins, %d requests at once, %d sessions are open\n%s%s", s.Logins(), s.MaxInFlight(), s.OpenSessions(), plan.out, plan.err)
	}
	s, plan = enclosure(t, "wrong")
	if plan.status != exitFailed || s.RefusedLogins() != 1 || strings.Count(plan.out, "BMC authentication") != enclosed || !strings.Contains(plan.out, "\n12 nodes, node-[01-12]: ") {
		t.Errorf("%d refusals\n%s%s", s.RefusedLogins(), plan.out, plan.err)
	}
}

const enclosed = 12

// enclosure plans for machines that are behind one BMC. It returns the BMC and the result.
func enclosure(t *testing.T, password string) (*redfishtest.Service, result) {
	t.Helper()
	dir := t.TempDir()
	h := redfishtest.Config{Profile: redfishtest.Generic(), Serial: "ENCLOSED1"}
	systems := []string{h.Profile.SystemID}
	for i := 2; i <= enclosed; i++ {
		systems = append(systems, fmt.Sprintf("Blade%d", i))
		h.Extra = append(h.Extra, redfishtest.Blade(systems[i-1], redfishtest.Hardware{Serial: fmt.Sprintf("ENCLOSED%d", i)})...)
	}
	s := redfishtest.New(h)
	if err := s.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	writeFile(t, filepath.Join(dir, "password"), password)
	nodes := filepath.Join(dir, "nodes", "rack")
	if err := os.MkdirAll(nodes, 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(nodes, "_defaults.yaml"), fmt.Sprintf(`schematicID: %s
talosVersion: v1.13.9
kernelArgs: talos.platform=metal slab_nomerge pti=on
netmask: 255.255.255.0
gateway: 127.0.0.1
interface: eth0
install: true
bmc: {address: %q, username: %s, passwordFile: %s/password, insecure: true}
`, fleet.VanillaSchematic, s.URL(), redfishtest.DefaultUsername, dir))
	for i, system := range systems {
		writeFile(t, filepath.Join(nodes, fmt.Sprintf("node-%02d.yaml", i+1)), fmt.Sprintf("serial: ENCLOSED%d\nip: 127.0.0.%d\nbmc: {system: %q}\n", i+1, i+101, system))
	}
	return s, provision(t, "plan", "--config", os.DevNull, "--inventory", filepath.Join(dir, "nodes"), "--state", filepath.Join(dir, "state"), "--cluster", "rack")
}
