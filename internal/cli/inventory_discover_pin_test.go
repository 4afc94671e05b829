package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory"
)

// selfSignedBMC is an emulated BMC that no CA vouches for.
type selfSignedBMC struct{ url, fingerprint string }

func startSelfSignedBMC(t *testing.T, serial string) selfSignedBMC {
	t.Helper()
	certificate, err := redfishtest.NewCertificate("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}

	service := redfishtest.New(redfishtest.Config{
		Profile: redfishtest.Generic(), Username: "op", Password: "a-password", Serial: serial, Certificate: certificate,
	})
	if err := service.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(service.Close)

	return selfSignedBMC{service.URL(), bmc.Fingerprint(certificate.Leaf)}
}

// discoverySite is an inventory whose defaults have the login of a selfSignedBMC.
type discoverySite struct{ config, nodes string }

func newDiscoverySite(t *testing.T) discoverySite {
	t.Helper()
	dir := t.TempDir()
	site := discoverySite{config: filepath.Join(dir, "provision.yaml"), nodes: filepath.Join(dir, "nodes")}
	password := filepath.Join(dir, "password")

	writeFile(t, password, "a-password")
	writeFile(t, site.config, "inventory: "+site.nodes+"\nstate: "+filepath.Join(dir, "state")+"\n")
	writeNested(t, filepath.Join(site.nodes, "_defaults.yaml"), "talosVersion: v1.14.1\nbmc: {username: op, passwordFile: "+password+"}\n")

	return site
}

// writeNested writes a file whose folder may be missing.
func writeNested(t *testing.T, file, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}

	writeFile(t, file, text)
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

func TestAnUntrustedBMCIsOnlyPinnedByThePrintedCommand(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	server := startSelfSignedBMC(t, "S4NEW0001")

	refused := site.discover(t, "--bmc", server.url, "--pin", "--write")
	refused.says(t, exitFailed, server.fingerprint)
	if bmcs := site.loadBMCs(t); len(bmcs) > 0 {
		t.Fatalf("a key was trusted that nobody has accepted: %+v", bmcs)
	}

	remedy := regexp.MustCompile("`provision (inventory discover [^`]+)`").FindStringSubmatch(refused.out)
	if remedy == nil {
		t.Fatalf("no command is printed:\n%s", refused.out)
	}

	provision(t, strings.Fields(remedy[1])...).says(t, exitDone)
	if got := site.loadBMCs(t)[server.url]; got.Fingerprint != server.fingerprint {
		t.Errorf("the BMC is %+v, want the key %s", got, server.fingerprint)
	}
}

func TestAPinnedNodeIsNotInsecure(t *testing.T) {
	t.Parallel()
	site := newDiscoverySite(t)
	old := startSelfSignedBMC(t, "S4OLD0001")
	added := startSelfSignedBMC(t, "S4NEW0001")

	site.discover(t, "--bmc", old.url, "--insecure", "--write").says(t, exitDone)
	if got := site.loadBMCs(t)[old.url]; !got.Insecure {
		t.Fatalf("without a pin, no later command reaches the BMC %+v", got)
	}

	site.discover(t, "--bmc", old.url+","+added.url, "--pin", "--insecure", "--write").says(t, exitDone)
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
	writeNested(t, filepath.Join(site.nodes, "prod/a.yaml"), "bmc:\n  address: "+own.url+"\n")
	writeNested(t, filepath.Join(site.nodes, "stage/b.yaml"), "bmc:\n  address: "+foreign.url+"\n")

	site.discover(t, "--write").says(t, exitUsage)
	site.discover(t, "--pin", "--insecure", "--write", "--bmc", "").says(t, exitUsage)
	site.discover(t, "--pin", "--insecure", "--write").says(t, exitDone)

	bmcs := site.loadBMCs(t)
	if bmcs[own.url].Fingerprint != own.fingerprint || bmcs[foreign.url].Fingerprint != "" {
		t.Errorf("the BMCs are %+v, want only the key of %s", bmcs, own.url)
	}
}
