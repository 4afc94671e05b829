package machineconfig_test

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestWhatTalos115BreaksIsFoundInTheConfigOfANodeThatRuns114(t *testing.T) {
	t.Parallel()

	const (
		base    = "version: v1alpha1\nmachine: {type: controlplane}\n"
		ipvs    = base + "cluster: {proxy: {mode: ipvs}}\n"
		metrics = "name: metrics\ncontent: |\n  [metrics]\n    address = \"0.0.0.0:11234\"\n"
		moved   = "  [plugins.\"io.containerd.server.v1.metrics\"]\n    address = \"0.0.0.0:11234\""
	)

	extension := func(path string) string {
		return base + configtest.Doc("ExtensionServiceConfig", "name: nut-client\nconfigFiles: [{content: a, mountPath: "+path+"}]")
	}

	type fault struct {
		Rule     inventory.Rule
		Severity inventory.Severity
	}

	for name, c := range map[string]struct {
		config string
		want   []fault
	}{
		"an unclean mount path":       {extension("/etc/nut//upsmon.conf"), []fault{{inventory.RuleConfigTalos, inventory.Error}}},
		"a clean mount path":          {extension("/etc/nut/upsmon.conf"), nil},
		"IPVS without its module":     {ipvs, []fault{{inventory.RuleConfigIncomplete, inventory.Error}}},
		"IPVS with its module":        {ipvs + configtest.Doc("KernelModuleConfig", "name: ip_vs"), nil},
		"the old table of containerd": {base + configtest.Doc("CRICustomizationConfig", metrics), []fault{{inventory.RuleConfigTalos, inventory.Error}}},
		"both tables of containerd":   {base + configtest.Doc("CRICustomizationConfig", metrics+moved), nil},
	} {
		config, err := machineconfig.Parse([]byte(c.config))
		if err != nil {
			t.Fatal(name, err)
		}

		checkFor := func(version string) (faults []fault) {
			for _, f := range config.RunningOn("v1.14.1").Check(inventory.Node{Name: "n", TalosVersion: version}) {
				if f.Rule == inventory.RuleConfigTalos || f.Rule == inventory.RuleConfigIncomplete {
					faults = append(faults, fault{f.Rule, f.Severity})
				}
			}

			return faults
		}

		if today, upgraded := checkFor("v1.14.9"), checkFor("v1.15.0"); len(today) > 0 || !slices.Equal(upgraded, c.want) {
			t.Errorf("%s: 1.14 has %v, and 1.15 has %v; want none, and %v", name, today, upgraded, c.want)
		}
	}
}

func TestASettingThatContainerdIgnoresAlreadyStopsNoNodeOfTalos115(t *testing.T) {
	t.Parallel()

	customization := configtest.Doc("CRICustomizationConfig", "name: metrics\ncontent: |\n  [metrics]\n    address = \"0.0.0.0:11234\"")

	config, err := machineconfig.Parse([]byte("version: v1alpha1\nmachine: {type: worker}\n" + customization))
	if err != nil {
		t.Fatal(err)
	}

	var got []inventory.Severity

	for _, f := range config.RunningOn("v1.15.0").Check(inventory.Node{Name: "n", TalosVersion: "v1.15.1"}) {
		if f.Rule == inventory.RuleConfigTalos {
			got = append(got, f.Severity)
		}
	}

	if !slices.Equal(got, []inventory.Severity{inventory.Warning}) {
		t.Errorf("the findings are %v, want one warning", got)
	}
}

func TestAPatchThatOnlyTalos115RefusesStaysValidFor114(t *testing.T) {
	t.Parallel()

	const patch = "apiVersion: v1alpha1\nkind: ExtensionServiceConfig\nname: nut-client\nconfigFiles: [{content: a, mountPath: /etc/nut//upsmon.conf}]\n"

	adopted(t, map[string]string{"c/controlplane/a.yaml": patch}).Render(t)
}
