package cli_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
)

// ownNetwork creates a network namespace and returns its name. The namespace has the interface eno1
// with these addresses, and is removed when the test ends.
func ownNetwork(t *testing.T, addresses ...string) (name string) {
	t.Helper()
	needs.Root(t)
	needs.Program(t, "ip")
	name = fmt.Sprintf("host%d-%d", os.Getpid(), time.Now().UnixNano()%1_000_000_000)
	if out, err := exec.CommandContext(t.Context(), "ip", "netns", "add", name).CombinedOutput(); err != nil {
		needs.Lacking(t, "cannot make network namespaces here: %s", out)
	}
	t.Cleanup(func() { _ = exec.CommandContext(context.Background(), "ip", "netns", "del", name).Run() })
	ipIn(t, name, "link", "set", "lo", "up")
	ipIn(t, name, "link", "add", "eno1", "type", "veth", "peer", "name", "switch")
	ipIn(t, name, "link", "set", "eno1", "up")
	ipIn(t, name, "link", "set", "switch", "up")
	for _, a := range addresses {
		ipIn(t, name, "address", "add", a, "dev", "eno1")
	}
	return name
}

func ipIn(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "ip", append([]string{"-n", name}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// serverConfig writes a provision.yaml for servers in 10.40.0.0/24 and returns its path. The
// configuration uses the files of a fleet.
func serverConfig(t *testing.T, f *fleet.Fleet, network string) string {
	t.Helper()
	dir, file := folderOf(f), filepath.Join(t.TempDir(), "provision.yaml")
	writeFile(t, file, "inventory: "+dir+"/nodes\nstate: "+filepath.Dir(file)+"\nipxeDir: "+dir+"/ipxe\nassets: {cache: "+dir+"/cache}\nnetwork: "+network+
		"\ndhcp:\n  subnets:\n  - {cidr: 10.40.0.0/24, range: 10.40.0.50-10.40.0.60}\n")
	return file
}

func serveIn(ctx context.Context, namespace, file string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "ip", "netns", "exec", namespace, os.Args[0], "serve", "--config", file, "--log-level", "info")
	cmd.Env = append(os.Environ(), asProvision+"=1", "PROVISION_ADMIN_LISTEN=none")
	return cmd
}

func TestAnAddressThatThisHostLacksIsToldWithThoseThatItHas(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	for name, tc := range map[string]struct {
		has           []string
		network, want string
	}{
		"another address":             {[]string{"10.40.0.2/24"}, "{interface: eno1, address: 10.40.0.9}", "10.40.0.9, which is not an address of this host: eno1 has 10.40.0.2;"},
		"no address":                  {nil, "{interface: eno1}", "eno1 has no IPv4 address: give it one, for example with `ip address add"},
		"none, and yet one is said":   {nil, "{interface: eno1, address: 10.40.0.9}", "eno1 has no IPv4 address: give it one"},
		"two, and none is said of it": {[]string{"10.40.0.2/24", "10.40.0.3/24"}, "{interface: eno1}", "eno1 has 2 IPv4 addresses: choose one with network.address"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			cmd := serveIn(ctx, ownNetwork(t, tc.has...), serverConfig(t, f, tc.network))
			out, _ := cmd.CombinedOutput() // the exit status is checked below
			if cmd.ProcessState.ExitCode() != exitUsage || !strings.Contains(string(out), tc.want) {
				t.Errorf("status %d, want %d and %q:\n%s", cmd.ProcessState.ExitCode(), exitUsage, tc.want, out)
			}
		})
	}
}

func TestAnAddressThatLeavesTheHostIsLoggedAndShownByStatus(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	namespace := ownNetwork(t, "10.40.0.2/24", "10.40.0.9/24")
	file := serverConfig(t, f, "{interface: eno1, address: 10.40.0.9}")
	cmd, log := serveIn(context.WithoutCancel(t.Context()), namespace, file), &logBuffer{}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	d := &daemonProcess{t: t, cmd: cmd, log: log, ended: make(chan struct{})}
	go func() {
		defer close(d.ended)
		_ = cmd.Wait()
	}()
	t.Cleanup(func() { d.stop() })
	const lacks = "10.40.0.9, which is not an address of this host: eno1 has 10.40.0.2"
	from := d.says(0, "this controller leads the site")
	if r := provision(t, "status", "--config", file); r.status != exitDone || len(r.warnings()) > 0 {
		t.Errorf("status %d while the host has the address: %q", r.status, r.err)
	}
	ipIn(t, namespace, "address", "del", "10.40.0.9/24", "dev", "eno1")
	d.says(from, lacks)
	if !strings.Contains(log.String()[from:], "level=ERROR") {
		t.Errorf("the missing address is not logged as an error:\n%s", log.String()[from:])
	}
	if r := provision(t, "status", "--config", file); r.status != exitDone || !strings.Contains(r.err, "warning: network.address: ") || !strings.Contains(r.err, lacks) {
		t.Errorf("status %d: %q", r.status, r.err)
	}
	// With this check a virtual IP finds the leading controller, which does not have the address
	// yet.
	if r := provision(t, "healthz", "--ready", "--config", file); r.status != exitDone {
		t.Errorf("healthz --ready: status %d: %s%s", r.status, r.out, r.err)
	}
}
