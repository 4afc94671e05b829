package machineconfig_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// The nodes of a role share their base config and their patches, so a merge into those would show in the next node.
func TestEachNodeGetsWhatTheLibraryMakesOfItsOwnFiles(t *testing.T) {
	t.Parallel()

	const shared = "machine: {certSANs: [shared.example.com], features: {diskQuotaSupport: false}}\n"

	own := "machine: {token: 'a.{{ .name }}', certSANs: ['{{ .name }}.example.com'], sysctls: {'vm.{{ .name }}': '1'}}\n"

	for _, version := range []string{"v1.13.9", "v1.14.1"} {
		s := configtest.Generating(t, version, version[:strings.LastIndex(version, ".")], map[string]string{
			"defaults": "configPatches: [../../all/]\n", "all/a.yaml.tmpl": own, "all/b.yaml": shared,
			"nodes/k8s/n2.yaml": "labels: {role: controlplane}\n",
			"nodes/k8s/n3.yaml": "labels: {role: worker}\n", "nodes/k8s/n4.yaml": "labels: {role: worker}\n",
		})

		for _, n := range s.Nodes(t) {
			config, _, err := s.Source.Read(n)
			if err != nil {
				t.Fatal(err)
			}

			if !bytes.Equal(config.Data(), patchByLibrary(t, config.Of().Recipe.Parts)) {
				t.Errorf("Talos %s: the config of %s differs from the library's", version, n.Name)
			}
		}
	}
}

// patchByLibrary applies the other parts to the first, and parses each anew.
func patchByLibrary(t *testing.T, parts []machineconfig.Part) []byte {
	t.Helper()

	patched := configpatcher.WithBytes(parts[0].Data)

	for _, p := range parts[1:] {
		loaded, err := configpatcher.LoadPatch(p.Data)
		if err == nil {
			patched, err = configpatcher.Apply(patched, []configpatcher.Patch{loaded})
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	data, err := patched.Bytes()
	if err != nil {
		t.Fatal(err)
	}

	return data
}
