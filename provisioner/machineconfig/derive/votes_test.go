package derive

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestACertificateThatHappensToSpellGPUNamesNoHardware(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]bool{
		"crt: " + strings.Repeat("NHZSNGpubkpR", 10): false,
		"example.com/gpu: present":                   true,
	} {
		v := vote{unit: unit{edits: make([]machineconfig.Edit, 1), network: true}, signature: value}
		if got := v.namesHardware(); got != want {
			t.Errorf("%s: got %t", value, got)
		}
	}
}
