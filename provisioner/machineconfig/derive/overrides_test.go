package derive_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
)

// overridesNothing fails if validation warns of a value in the derived files.
func overridesNothing(t *testing.T, d derive.Derivation) {
	t.Helper()
	_, dir := withFiles(t, d, inventory.Node{})
	g := grown{source: machineconfig.Source{Inventory: filepath.Join(dir, "nodes")}} // it is loaded, and must not have the patches
	configtest.Write(t, filepath.Join(g.source.Inventory, "_defaults.yaml"), "install: false\n")
	for _, r := range d.Nodes {
		r.Node.SecretsBundle, r.Node.ConfigPatches = "../"+d.Files[0].Path, nil
		for _, folder := range derive.PatchFolders() {
			r.Node.ConfigPatches = append(r.Node.ConfigPatches, "../"+folder)
		}
		g.nodes = append(g.nodes, r.Node)
	}
	if said := g.said(inventory.RuleConfigOverridden); said != "" {
		t.Errorf("validation warns of the derived files: %s", said)
	}
}

func TestAdoptionExplainsWhatTalosIgnoresWithoutAWarning(t *testing.T) {
	madeByOthers{contract: "v1.14", roles: "cw", all: []string{
		"machine: {sysctls: {vm.a: ignored}}", configtest.InKind("SysctlConfig", "params: {vm.a: used}"), configtest.InKind("KubeClusterConfig", "endpoint: https://127.0.0.1:7445"),
	}, where: map[string]string{"ignored": "all/21-no-effect.yaml", "used": "all/20-settings.yaml"}}.derived(t, derive.Given{})
}

func TestI9AdoptionListsWhatItOverridesWithoutValues(t *testing.T) {
	for contract, c := range map[string]struct {
		running, theirs string
		want            []string
	}{
		"v1.13": {
			`machine: {sysctls: {vm.nr_hugepages: "128", vm.same: "1"}}`,
			"machine:\n  sysctls:\n    vm.nr_hugepages: \"1024\"\n    vm.swappiness: \"10\"\n    vm.same: \"1\"\n  features:\n    kubePrism:\n      $patch: delete\n",
			[]string{
				"theirs.yaml:3 machine.sysctls.vm.nr_hugepages: all/20-settings.yaml overrides it", "theirs.yaml:4 machine.sysctls.vm.swappiness: all/10-removed.yaml deletes it",
				"theirs.yaml:7 machine.features.kubePrism: all/20-settings.yaml sets it again",
			},
		},
		"v1.12": {
			"machine: {certSANs: [a.example, b.example]}", "machine: {certSANs: [b.example]}",
			[]string{"theirs.yaml:1 machine.certSANs: all/10-removed.yaml replaces the list to keep its order, so an edit has no effect until you reorder configPatches and delete that copy"},
		},
		"v1.14": {
			configtest.InKind("RegistryAuthConfig", "name: ghcr.io\nusername: me\npassword: hunter1"),
			configtest.InKind("RegistryAuthConfig", "name: ghcr.io\nusername: me\npassword: hunter2\n---\n") + configtest.InKind("SysctlConfig", `params: {vm.swappiness: "10"}`),
			[]string{"theirs.yaml:5 RegistryAuthConfig[ghcr.io].password: all/40-secrets.yaml overrides it", "theirs.yaml:9 SysctlConfig.params.vm.swappiness: all/10-removed.yaml deletes it"},
		},
	} {
		t.Run(contract, func(t *testing.T) {
			dir := t.TempDir()
			configtest.Write(t, filepath.Join(dir, "theirs.yaml"), c.theirs)
			source := machineconfig.Source{Inventory: filepath.Join(dir, "nodes")}
			d, err := derive.Given{Inventory: source.Inventory, VersionContract: contract, Patches: []string{filepath.Join(dir, "theirs.yaml")}}.
				Derive(madeByOthers{contract: contract, roles: "cw", all: []string{c.running}}.running(t))
			if err != nil {
				t.Fatal(err)
			}
			files, paths := map[string][]byte{}, make([]string, 0, len(d.Files))
			for _, f := range d.Files {
				files[filepath.Join(dir, f.Path)], paths = f.Data, append(paths, filepath.Join(dir, f.Path))
			}
			n := d.Nodes[1].Node
			n.SecretsBundle, n.ConfigPatches = "../"+d.Files[0].Path, []string{"../theirs.yaml", "../all/"}
			config, _, err := source.Preview(n, files)
			if err != nil {
				t.Fatal(err)
			}
			got := make([]string, 0, len(c.want))
			for _, o := range derive.OverriddenBy(config, n, paths) {
				got = append(got, fmt.Sprintf("%s:%d %s: %s %s", o.File, o.Line, o.Key, o.By, o.How))
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
