package cli_test

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
)

// Some configurations can never work. Every command that would use one must refuse it at once, with
// the same message.
func TestAConfigurationThatCanNeverWorkIsRefusedAtOnce(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	sound := configOf(t, f.ConfigFile())
	address, subnet := sound.Network.Address.String(), sound.DHCP.Subnets[0]
	for name, tc := range map[string]struct{ old, replacement, want string }{
		"a range outside of its subnet": {"range: " + subnet.Range.First.String() + "-", "range: 10.41.0.50-", "is not inside it"},
		"subnets that overlap":          {"  subnets:\n", "  subnets:\n  - {cidr: 127.0.0.0/8}\n", "overlap"},
		"no folder of iPXE binaries":    {"ipxeDir: ", "ipxeDir: /srv/nothing-here", "/srv/nothing-here"},
		"no such interface":             {"  address: " + address + "\n", "  interface: eno7\n", "eno7: this host has no such interface"},
		"an address of nobody":          {"  address: " + address + "\n", "  interface: lo\n  address: 192.0.2.9\n", "192.0.2.9, which is not an address of this host: lo has 127.0.0.1"},
		"HTTP where nobody is sent to":  {"http:\n  listen: ", "http:\n  listen: 127.0.0.1:8080 #", "nothing would listen"},
		"TFTP where nobody is sent to":  {"tftp:\n  listen: ", "tftp:\n  listen: 127.0.0.1:69 #", "tftp.listen is"},
		"an unknown way of delivery":    {"delivery: api", "delivery: post", "talos.delivery"},
		"a TFTP address that is none":   {"tftp:\n  listen: ", "tftp:\n  listen: nonsense #", "nonsense"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text := textOf(t, f.ConfigFile())
			if !strings.Contains(text, tc.old) {
				t.Fatalf("the fleet's configuration lacks %q:\n%s", tc.old, text)
			}
			file := t.TempDir() + "/provision.yaml"
			// The test has a state of its own, so that it does not wait for another one.
			text = strings.Replace(text, "\nstate: ", "\nstate: "+t.TempDir()+" #", 1)
			if name == "an address of nobody" { // on loopback all clients are relayed, except those of 127.0.0.1
				text = strings.Replace(text, "  subnets:\n", "  subnets:\n  - {cidr: 127.0.0.0/24}\n", 1)
			}
			writeFile(t, file, strings.Replace(text, tc.old, tc.replacement, 1))

			served := serveUntilItEnds(t, file)
			run := provision(t, "--config", file, "--cluster", "demo", "--yes")
			if served.status != exitUsage || !strings.Contains(served.err, tc.want) {
				t.Errorf("serve: status %d, want %d; the error %q lacks %q", served.status, exitUsage, served.err, tc.want)
			}
			if run.status != exitUsage || withoutConfig(run.err) != served.err {
				t.Errorf("a run: status %d: %q, want the same message as from serve: %q", run.status, run.err, served.err)
			}
			examined := provision(t, "--config", file, "doctor", "-o", "json")
			if name == "a TFTP address that is none" { // without a valid address the doctor has nothing to examine
				if examined.status != exitUsage {
					t.Errorf("doctor: status %d", examined.status)
				}
				return
			}
			finding := report(t, examined)["configuration"][0]
			if examined.status != exitFailed || finding.Result != doctor.Fail || "provision: "+finding.Message+"\n" != served.err {
				t.Errorf("doctor: status %d, %+v, want the same message as from serve: %q", examined.status, finding, served.err)
			}
		})
	}
	t.Cleanup(func() {
		if n := f.Machines()[0].BMC().Logins(); n != 0 {
			t.Errorf("%d logins at the BMC, want none", n)
		}
	})
}

// serveUntilItEnds runs the daemon until it ends, and returns its result. The daemon is expected to
// refuse its configuration.
func serveUntilItEnds(t *testing.T, file string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var out, errOut strings.Builder
	cmd := exec.CommandContext(ctx, os.Args[0], "serve", "--config", file)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), asProvision+"=1", "PROVISION_ADMIN_LISTEN=none"), &out, &errOut
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return result{cmd.ProcessState.ExitCode(), out.String(), errOut.String()}
}

// If several controllers share a state, the leading controller may have the address now. This host
// may get it later.
func TestAnAddressThatMovesMayComeLater(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	c := configOf(t, f.ConfigFile())
	c.Network.Interface, c.Network.Address = "lo", c.Network.Address.Next()
	c.DHCP.Mode, c.DHCP.Subnets = settings.ModeProxy, nil
	c.HTTP.Listen, c.TFTP.Listen = ":8080", ":69"
	if err := c.Works(); err != nil {
		t.Fatalf("an address of loopback: %v", err)
	}
	c.Network.Address = netip.MustParseAddr("192.0.2.9")
	if err := c.Works(); err == nil || !strings.Contains(err.Error(), "not an address of this host") {
		t.Errorf("with a state of its own: %v", err)
	}
	c.State = "etcd://127.0.0.1:2379"
	if err := c.Works(); err != nil {
		t.Errorf("with a shared state: %v", err)
	}
	c.Network.Interface = "eno7"
	if err := c.Works(); err == nil {
		t.Error("a missing interface is accepted, as if it could appear later")
	}
}

func configOf(t *testing.T, file string) settings.File {
	t.Helper()
	c, err := settings.Load(file, settings.Overrides{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}
