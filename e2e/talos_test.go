package e2e_test

import (
	"cmp"
	"os"

	"github.com/talos-provision/provision/e2e/qemu"
)

// If TALOS_KERNEL and TALOS_INITRAMFS replace the guest, the same tests boot real Talos, except for
// parts that only the guest supports.

// bootedVersion returns the Talos version that the machines boot. For real files this is
// TALOS_VERSION.
func bootedVersion(b built) string {
	if !b.image.Replaced {
		return talosVersion
	}
	return cmp.Or(os.Getenv("TALOS_VERSION"), talosVersion)
}

// needsGuest skips a test that only the guest supports.
func (s *site) needsGuest(why string) {
	s.t.Helper()
	if s.built.image.Replaced {
		s.t.Skip("not with real Talos files: " + why)
	}
}

// fitTalos configures a machine for real Talos. E2E_ACCEL=kvm makes it faster if KVM works.
func (s *site) fitTalos(config *qemu.Config) {
	if s.built.image.Replaced {
		config.Memory = max(config.Memory, 2048)
		config.Accelerator = os.Getenv("E2E_ACCEL")
	}
}

// bootTimeout returns how long a machine may take to reach maintenance mode.
func (s *site) bootTimeout() string {
	if s.built.image.Replaced {
		return "15m"
	}
	return "5m"
}
