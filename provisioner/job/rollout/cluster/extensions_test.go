package cluster

import (
	"testing"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestAnExtensionThatTheFactoryReplacesIsOnlyANote(t *testing.T) {
	t.Parallel()
	offered := []string{"siderolabs/nvidia-open-gpu-kernel-modules-lts"}

	for _, name := range []string{"siderolabs/nonfree-kmod-nvidia-lts", "siderolabs/nonfree-kmod-nvidia"} {
		found := checkExtension(name, release.Version{Major: 1, Minor: 15}, offered)
		if len(found) != 1 || found[0].Blocks != finding.ScopeNote {
			t.Errorf("%s: %+v", name, found)
		}
	}
}
