package qemu

import (
	"context"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/qemu/image"
)

// bootTimeout limits everything that waits for a machine. With TCG and other tests at the same
// time, a boot takes up to half a minute.
const bootTimeout = 3 * time.Minute

// need skips the test with a reason if machines cannot run here.
func need(t *testing.T) {
	t.Helper()
	needs.E2E(t, "boots machines in QEMU")
	if err := Missing(); err != nil {
		needs.Lacking(t, "%v", err)
	}
}

func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), bootTimeout)
	t.Cleanup(cancel)
	return ctx
}

func newTestNetwork(ctx context.Context, t *testing.T, config NetworkConfig) *Network {
	t.Helper()
	if len(config.Addresses) == 0 {
		config.Addresses = []netip.Prefix{netip.MustParsePrefix("10.90.0.1/24")}
	}
	network, err := NewNetwork(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := network.Close(); err != nil {
			t.Errorf("closing the network: %v", err)
		}
	})
	return network
}

// newTestMachine creates a machine. If the test fails, it prints the machine's output.
func newTestMachine(ctx context.Context, t *testing.T, network *Network, config Config) *Machine {
	t.Helper()
	if config.Name == "" {
		config.Name = "node-01"
	}
	if config.MAC == "" {
		config.MAC = "52:54:00:12:34:56"
	}
	config.Dir = t.TempDir()
	machine, err := NewMachine(ctx, network, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := machine.Close(); err != nil {
			t.Errorf("closing the machine: %v", err)
		}
		if t.Failed() {
			t.Log(tail(machine.SerialHistory(), 60))
		}
	})
	return machine
}

// guestImage builds the guest, or skips the test if its kernel is missing. With a cold cache,
// compiling takes longer than a boot, so only the test's own timeout applies.
func guestImage(t *testing.T) image.Image {
	t.Helper()
	options := image.FromEnvironment(os.Getenv)
	if err := options.Missing(); err != nil {
		needs.Lacking(t, "%v", err)
	}
	built, err := image.Build(t.Context(), t.TempDir(), options)
	if err != nil {
		t.Fatal(err)
	}
	if built.Replaced {
		t.Skip("TALOS_KERNEL replaces the guest that this test looks into")
	}
	return built
}
