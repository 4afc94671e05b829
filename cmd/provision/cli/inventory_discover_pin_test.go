package cli

import (
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
)

// selfSignedBMC is an emulated BMC that no CA vouches for.
type selfSignedBMC struct {
	*redfishtest.Service

	url, fingerprint string
}

func startSelfSignedBMC(t *testing.T, serial string) selfSignedBMC {
	t.Helper()
	return startDevice(t, redfishtest.Generic(), serial)
}

func startDevice(t *testing.T, profile redfishtest.Profile, serial string) selfSignedBMC {
	t.Helper()
	service := redfishtest.New(redfishtest.Config{Profile: profile, Username: "op", Password: "a-password", Serial: serial})
	if err := service.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(service.Close)

	return selfSignedBMC{Service: service, url: service.URL()}.withNewKey(t)
}

func (b selfSignedBMC) withNewKey(t *testing.T) selfSignedBMC {
	t.Helper()
	certificate, err := redfishtest.NewCertificate("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}

	b.ReplaceCertificate(certificate)
	b.fingerprint = bmc.Fingerprint(certificate.Leaf)

	return b
}

func (b selfSignedBMC) port() string { return b.url[strings.LastIndex(b.url, ":")+1:] }

// asRange returns the flags that scan a range with only this BMC in it.
func (b selfSignedBMC) asRange() []string {
	return []string{"--bmc", "127.0.0.1/32", "--port", b.port()}
}

func (b selfSignedBMC) countPasswords() (count int) {
	for _, r := range b.Requests() {
		if _, isBasic := r.Header["Authorization"]; isBasic || r.Method == http.MethodPost {
			count++
		}
	}

	return count
}

// findDiscover returns the arguments of the one discover command that a result recommends.
func findDiscover(t *testing.T, r result) []string {
	t.Helper()
	commands := regexp.MustCompile("`provision inventory discover [^`]+`").FindAllString(r.out+r.err, -1)
	if commands = slices.Compact(commands); len(commands) != 1 {
		t.Fatalf("want one command, got %q in:\n%s%s", commands, r.out, r.err)
	}

	return strings.Fields(strings.NewReplacer("`", "", "'", "").Replace(commands[0]))[1:]
}

// discoverySite is an inventory whose defaults have the login of a selfSignedBMC.
type discoverySite struct{ config, nodes string }

func newDiscoverySite(t *testing.T) discoverySite {
	t.Helper()
	dir := t.TempDir()
	site := discoverySite{config: filepath.Join(dir, "provision.yaml"), nodes: filepath.Join(dir, "nodes")}
	password := filepath.Join(dir, "password")

	clitest.WriteFile(t, password, "a-password")
	clitest.WriteFile(t, site.config, "inventory: "+site.nodes+"\nstate: "+filepath.Join(dir, "state")+"\n")
	clitest.WriteNested(t, filepath.Join(site.nodes, "_defaults.yaml"), "talosVersion: v1.14.1\nbmc: {username: op, passwordFile: "+password+"}\n")

	return site
}

func (s discoverySite) discover(t *testing.T, args ...string) result {
	t.Helper()
	return provision(t, append([]string{"inventory", "discover", "--config", s.config, "--cluster", "prod"}, args...)...)
}

// loadBMCs returns the settings of each BMC by its address.
func (s discoverySite) loadBMCs(t *testing.T) map[string]inventory.BMC {
	t.Helper()
	tree, _, err := inventory.Load(s.nodes)
	if err != nil {
		t.Fatal(err)
	}

	bmcs := map[string]inventory.BMC{}
	for _, n := range tree.Nodes {
		bmcs[n.BMC.Address] = n.BMC
	}

	return bmcs
}

func (s discoverySite) askPower(t *testing.T) result {
	t.Helper()
	return provision(t, "bmc", "power", "status", "--config", s.config, "--cluster", "prod")
}

func (s discoverySite) wantKey(t *testing.T, server selfSignedBMC) {
	t.Helper()
	if got := s.loadBMCs(t)[server.url]; got.Fingerprint != server.fingerprint || got.Insecure {
		t.Errorf("the BMC is %+v, want only the key %s", got, server.fingerprint)
	}
}

func TestInitAndDiscoverPinTheKeyOfTheFirstContact(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("BMC_PASSWORD", "a-password")
	server := startSelfSignedBMC(t, "S4NEW0001")
	site := discoverySite{config: "provision.yaml", nodes: "nodes"}
	server.url = "127.0.0.1:" + server.port()

	provision(t, "init", "--no-doctor", "--interface", "lo", "--bmc-username", "op", "--state", "state").says(t, session.ExitDone)
	site.discover(t, append(server.asRange(), "--install", "--write")...).says(t, session.ExitDone)
	site.wantKey(t, server)
	site.askPower(t).says(t, session.ExitDone)
}

func TestAKeyIsNotPinnedUnaskedBesideACAOrInsecure(t *testing.T) {
	t.Parallel()
	server := startSelfSignedBMC(t, "S4NEW0001")
	ca := filepath.Join(t.TempDir(), "ca.pem")
	clitest.WriteFile(t, ca, string(server.CertificatePEM()))

	for _, trust := range [][]string{{"--ca-file", ca}, {"--insecure"}} {
		site := newDiscoverySite(t)
		site.discover(t, append(trust, "--bmc", server.url, "--write")...).says(t, session.ExitDone)
		if got := site.loadBMCs(t)[server.url]; got.Fingerprint != "" {
			t.Errorf("with %v, the BMC is %+v", trust, got)
		}

		site.discover(t, "--pin", "--write").says(t, session.ExitDone)
		site.wantKey(t, server)
	}
}

func TestABMCThatTheCADoesNotKnowIsOnlyPinnedByThePrintedCommand(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	server := startSelfSignedBMC(t, "S4NEW0001")
	ca := filepath.Join(t.TempDir(), "ca.pem")
	clitest.WriteFile(t, ca, string(startSelfSignedBMC(t, "S4OTHER01").CertificatePEM()))

	refused := site.discover(t, "--bmc", server.url, "--ca-file", ca, "--pin", "--write")
	refused.says(t, session.ExitFailed, server.fingerprint)
	if bmcs := site.loadBMCs(t); len(bmcs) > 0 || server.countPasswords() > 0 {
		t.Fatalf("a key was trusted that nobody has accepted: %+v", bmcs)
	}

	provision(t, findDiscover(t, refused)...).says(t, session.ExitDone)
	site.wantKey(t, server)
}

func TestAHandWrittenNodeGetsNoPasswordUntilThePrintedCommandPinsIt(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	server := startSelfSignedBMC(t, "S4OWN0001")
	clitest.WriteNested(t, filepath.Join(site.nodes, "prod/a.yaml"), "bmc:\n  address: "+server.url+"\n")

	refused := site.askPower(t)
	refused.says(t, session.ExitFailed, server.fingerprint)
	if server.countPasswords() > 0 {
		t.Fatal("an unknown key has got the password")
	}

	provision(t, findDiscover(t, refused)...).says(t, session.ExitDone)
	site.wantKey(t, server)
}

func TestNoScanSendsThePasswordToAnotherKeyAtAPinnedAddress(t *testing.T) {
	t.Parallel()
	server := startSelfSignedBMC(t, "S4OWN0001")
	pin := "fingerprint: " + server.fingerprint
	byName := "localhost:" + server.port()
	server = server.withNewKey(t)

	for name, tt := range map[string]struct {
		settings string
		scan     []string
	}{
		"a range":          {"address: " + server.url, server.asRange()},
		"with --insecure":  {"address: " + server.url, append(server.asRange(), "--insecure")},
		"confirmed":        {"address: " + server.url, append(server.asRange(), "--pin", "--yes")},
		"another system":   {"system: '2', address: " + server.url, []string{"--bmc", server.url + server.SystemPath()}},
		"pinned by name":   {"address: " + byName, server.asRange()},
		"scanned by name":  {"address: " + server.url, []string{"--bmc", byName}},
		"scanned by plain": {"address: " + byName, []string{"--bmc", "http://127.0.0.1:" + server.port()}},
	} {
		site := newDiscoverySite(t)
		clitest.WriteNested(t, filepath.Join(site.nodes, "stage/b.yaml"), "bmc: {"+tt.settings+", "+pin+"}\n")

		site.discover(t, append(tt.scan, "--write")...).says(t, session.ExitFailed, "stage")
		if server.countPasswords() > 0 {
			t.Fatalf("%s: another key has got the password", name)
		}
	}
}

func TestOnlyAServersBMCInARangeGetsThePassword(t *testing.T) {
	t.Parallel()
	protected := redfishtest.Generic()
	protected.Session.ProtectRoot = true

	for name, profile := range map[string]redfishtest.Profile{"a bare 401": protected, "no Systems": redfishtest.CiscoWithoutSystems()} {
		site := newDiscoverySite(t)
		device := startDevice(t, profile, "S4NEW0001")
		device.url = "127.0.0.1:" + device.port()

		skipped := site.discover(t, append(device.asRange(), "--write")...)
		if device.countPasswords() > 0 {
			t.Fatalf("%s: the device has got the password", name)
		}

		provision(t, findDiscover(t, skipped)...).says(t, session.ExitDone)
		site.wantKey(t, device)
		site.discover(t, device.asRange()...).says(t, session.ExitDone) // now the inventory names it
	}
}

func TestChangedKeysAreShownAndConfirmedBeforeTheyGetThePassword(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	first, second := startSelfSignedBMC(t, "S4OWN0001"), startSelfSignedBMC(t, "S4OWN0002")
	both := first.url + "," + second.url
	site.discover(t, "--bmc", both, "--write").says(t, session.ExitDone)

	sent := first.countPasswords() + second.countPasswords()
	newFirst, newSecond := first.withNewKey(t), second.withNewKey(t)
	all := []string{first.fingerprint, newFirst.fingerprint, second.fingerprint, newSecond.fingerprint}

	site.discover(t, "--pin").says(t, session.ExitFailed, all...)
	command := findDiscover(t, site.discover(t, "--bmc", both, "--write", "--yes"))
	provisionAt(t, strings.NewReader("no\n"), true, command...).says(t, session.ExitRefused, all...)
	unconfirmed := provision(t, command...)
	unconfirmed.says(t, session.ExitRefused, all...)

	if first.countPasswords()+second.countPasswords() != sent {
		t.Fatal("a key has got the password before it was confirmed")
	}

	provision(t, findDiscover(t, unconfirmed)...).says(t, session.ExitDone, all...)
	site.wantKey(t, newFirst)
	site.wantKey(t, newSecond)

	newFirst = first.withNewKey(t)
	provisionAt(t, strings.NewReader("yes\n"), true, findDiscover(t, site.askPower(t))...).says(t, session.ExitDone, newFirst.fingerprint)
	site.askPower(t).says(t, session.ExitDone)
}

// slowYes confirms a question after something else has happened.
type slowYes struct{ meanwhile func() }

func (s slowYes) Read(p []byte) (int, error) {
	s.meanwhile()
	return copy(p, "yes\n"), nil
}

func TestOnlyTheKeyThatWasShownIsAccepted(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	server := startSelfSignedBMC(t, "S4OWN0001")
	site.discover(t, "--bmc", server.url, "--write").says(t, session.ExitDone)
	sent := server.countPasswords()
	server.withNewKey(t)

	answer := slowYes{func() { server.withNewKey(t) }}
	provisionAt(t, answer, true, findDiscover(t, site.askPower(t))...).says(t, session.ExitFailed)
	site.wantKey(t, server)

	if server.countPasswords() != sent {
		t.Error("a key that nobody has seen has got the password")
	}
}

func TestAConfirmedKeyIsSavedAlthoughTheMachineIsAnother(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	server := startSelfSignedBMC(t, "S4NEW0001")
	file := filepath.Join(site.nodes, "prod/a.yaml")
	clitest.WriteNested(t, file, "serial: S4OLD0001\nbmc:\n  address: "+server.url+"\n  fingerprint: "+server.fingerprint+"\n")
	server = server.withNewKey(t)

	site.discover(t, "--pin", "--write", "--yes").says(t, session.ExitRefused)
	site.wantKey(t, server)

	if text := clitest.ReadFile(t, file); !strings.Contains(text, "S4OLD0001") {
		t.Errorf("a node without a hold has followed another machine:\n%s", text)
	}
}

func TestAPinnedNodeIsNotInsecure(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	old := startSelfSignedBMC(t, "S4OLD0001")
	added := startSelfSignedBMC(t, "S4NEW0001")

	site.discover(t, "--bmc", old.url, "--insecure", "--write").says(t, session.ExitDone)
	if got := site.loadBMCs(t)[old.url]; !got.Insecure {
		t.Fatalf("without a pin, no later command reaches the BMC %+v", got)
	}

	site.discover(t, "--bmc", old.url+","+added.url, "--pin", "--insecure", "--write").says(t, session.ExitDone)
	for _, server := range []selfSignedBMC{old, added} {
		if got := site.loadBMCs(t)[server.url]; got.Insecure || got.Fingerprint != server.fingerprint {
			t.Errorf("the BMC is %+v, want only the key %s", got, server.fingerprint)
		}
	}
}

func TestPinningWithoutAddressesTakesThoseOfTheCluster(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	own := startSelfSignedBMC(t, "S4OWN0001")
	foreign := startSelfSignedBMC(t, "S4FOREIGN1")
	clitest.WriteNested(t, filepath.Join(site.nodes, "prod/a.yaml"), "bmc:\n  address: "+own.url+"\n")
	clitest.WriteNested(t, filepath.Join(site.nodes, "stage/b.yaml"), "bmc:\n  address: "+foreign.url+"\n")

	site.discover(t, "--write").says(t, session.ExitUsage)
	site.discover(t, "--pin", "--insecure", "--write", "--bmc", "").says(t, session.ExitUsage)
	site.discover(t, "--pin", "--insecure", "--write").says(t, session.ExitDone)

	bmcs := site.loadBMCs(t)
	if bmcs[own.url].Fingerprint != own.fingerprint || bmcs[foreign.url].Fingerprint != "" {
		t.Errorf("the BMCs are %+v, want only the key of %s", bmcs, own.url)
	}
}
