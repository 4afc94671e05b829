package inventory_test

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestAnImageThatCannotRunFromADiskIsAnErrorForEveryNode(t *testing.T) {
	t.Parallel()

	for arg, isError := range map[string]bool{
		"talos.experimental.wipe=system":           true,
		"talos.experimental.wipe=system:EPHEMERAL": true,
		"talos.halt_if_installed=1":                true,
		"talos.halt_if_installed=0":                false,
		"-talos.halt_if_installed":                 false,
		"quiet":                                    false,
	} {
		for _, node := range []string{"install: false\n", signedNode, "bmc: {address: b, passwordEnv: P, boot: virtual-media}\n"} {
			_, findings := load(t, tree(t, one(node+"schematic: {customization: {extraKernelArgs: ["+arg+"]}}\n")))

			found := slices.ContainsFunc(findings, func(f inventory.Finding) bool {
				return f.Rule == inventory.RuleWipe && f.Severity == inventory.Error
			})
			if found != isError {
				t.Errorf("%s with %q:\n%s", arg, node, findings)
			}
		}
	}
}
