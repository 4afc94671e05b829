package machineconfig_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

func TestI16AChangeKeepsTheInstallerThatRuns(t *testing.T) {
	t.Parallel()
	for _, contract := range []string{"v1.13", "v1.14"} {
		before := configtest.Generating(t, "v1.14.1", contract, nil)
		before.Source.Registry = "factory.kiln.example/talos"
		running := before.Render(t)
		if got := running.InstallerRegistry(); got != before.Source.Registry {
			t.Errorf("%s: the registry is %q", contract, got)
		}
		wanted := configtest.Generating(t, "v1.14.1", contract, map[string]string{"defaults": "configPatches: [../../p.yaml]\n", "p.yaml": "machine: {certSANs: [a.example], env: {A: b}}\n"}).Render(t)
		drift, err := compare.Configs(running, wanted)
		if err != nil || len(drift.Keys) != 2 {
			t.Fatal(drift.Keys, err)
		}
		for _, sent := range []machineconfig.Config{drift.Whole, drift.Live} {
			if got, want := sent.Install(), running.Install(); got.Image != want.Image || got.Match != want.Match || got.Disk != want.Disk {
				t.Errorf("%s: the node gets %+v, and runs %+v", contract, got, want)
			}
		}
	}
}
