package compare_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

const (
	controlPlaneRole = "node-role.kubernetes.io/control-plane"
	legacyKubelet    = "machine: kubelet: {image: 'a:v1.36.0', disableManifestsDirectory: true, extraConfig: {maxPods: 200, serializeImagePulls: false}}"
	kubeletDocument  = "KubeletConfig image: 'a:v1.36.0', config: {serializeImagePulls: false"
	legacyModules    = "machine: kernel: {modules: [{name: nbd}, {name: vfio, parameters: [a]}]}"
	moduleDocuments  = "KernelModuleConfig name: nbd + KernelModuleConfig name: vfio, parameters: [a]"
)

func TestAMoveIsCountedAndHidesNoChange(t *testing.T) {
	t.Parallel()
	for _, tt := range []effectCase{
		{legacyModules, moduleDocuments, "2 settings move unchanged"},
		{moduleDocuments, legacyModules, "2 settings move unchanged"},
		{legacyModules, "KernelModuleConfig name: nbd", "KernelModuleConfig[vfio] removed (needs a reboot); 1 setting moves unchanged"},
		{legacyKubelet, kubeletDocument + ", maxPods: 200}", "4 settings move unchanged"},
		{legacyKubelet, kubeletDocument + "}", "KubeletConfig.config.maxPods removed; 3 settings move unchanged"},
		{legacyKubelet, kubeletDocument + ", maxPods: 250}", "KubeletConfig.config.maxPods changed; 3 settings move unchanged"},
		{"machine: nodeLabels: {a: b}", "KubeNodeConfig labels: {a: b, " + controlPlaneRole + ": ''}", "KubeNodeConfig.taints." + controlPlaneRole + " removed; 1 setting moves unchanged"},
		{legacyModules + " + machine: sysctls: {a: '1'}", moduleDocuments + " + machine: sysctls: {a: '2'}", "machine.sysctls.a changed; 2 settings move unchanged"},
		{"machine: sysctls: {a: '1'}", "machine: sysctls: {a: '2'} + SysctlConfig params: {b: '1'}", "machine.sysctls.a changed; SysctlConfig added"},
	} {
		if got := configtest.KeysOf(configtest.Compare(t, written(t, tt.before), written(t, tt.after))); got != tt.want {
			t.Errorf("%q to %q:\n got %s\nwant %s", tt.before, tt.after, got, tt.want)
		}
	}
}

func TestAMoveIsSentInTryModeAndRestartsNothing(t *testing.T) {
	t.Parallel()
	wanted := written(t, moduleDocuments)
	d := configtest.Compare(t, written(t, legacyModules), wanted)
	if len(d.Keys) != 1 || d.Keys[0].Moved != 2 || d.NeedsReboot() || d.RestartsAPI || d.Quick || d.Live.Digest() != wanted.Digest() {
		t.Errorf("%+v", d)
	}
	if keys := d.SchemaKeys(); !slices.Equal(keys, d.Keys) {
		t.Errorf("the plan of an unmerged commit has %v", keys)
	}
}

func TestOnlyAnOlderTalosRebootsForAMove(t *testing.T) {
	t.Parallel()
	before, after := written(t, "machine: udev: {rules: [a]}, env: {B: c}"), written(t, "UdevRulesConfig rules: [a] + EnvironmentConfig variables: {B: c}")
	for version, reboots := range map[string]bool{"": true, "v1.13.9": true, "v1.14.1": false} {
		if d := configtest.Compare(t, before.RunningOn(version), after); d.NeedsReboot() != reboots || d.NeedsVersion() != (version == "") {
			t.Errorf("on %q: %s, asks for the version: %t", version, configtest.KeysOf(d), d.NeedsVersion())
		}
	}
}

func TestASettingThatMovesAndNeedsARebootWaitsInItsOldForm(t *testing.T) {
	t.Parallel()
	module := func(parameter string) string {
		return document + "KernelModuleConfig\nname: a\nparameters: [" + parameter + "]\n---\n"
	}
	running := configtest.Patched(t, "v1.13", "machine: {sysctls: {a: b}, kernel: {modules: [{name: a, parameters: [b]}]}}", "")
	d := configtest.Compare(t, running, configtest.Patched(t, "v1.13", module("c")+document+"SysctlConfig\nparams: {a: b}", ""))
	first, second := configtest.Compare(t, running, d.Live), configtest.Compare(t, d.Live, d.Whole)
	if configtest.KeysOf(first) != "1 setting moves unchanged" || configtest.KeysOf(second) != "KernelModuleConfig[a].parameters changed (needs a reboot)" || second.Live.Data() != nil {
		t.Errorf("first %s, then %s", configtest.KeysOf(first), configtest.KeysOf(second))
	}
}

// Talos accepts a config with only half of a section, and then stops the service (controllers/etcd/config.go).
func TestTheLivePartOfAMigrationKeepsEtcdConfigured(t *testing.T) {
	t.Parallel()

	render := func(contract, patch string) machineconfig.Config {
		s := configtest.Generating(t, "v1.15.0", contract, map[string]string{"defaults": "configPatches: [../../p.yaml]\n", "p.yaml": patch})

		c, _, err := s.Source.Read(s.One(t))
		if err != nil {
			t.Fatal(err)
		}

		return c.RunningOn("v1.15.0")
	}

	for _, setting := range []string{"extraArgs: {quota-backend-bytes: '4294967296'}", "advertisedSubnets: [10.20.0.0/24]", "image: example.com/etcd:v3.7.1"} {
		documents := document + "EtcdMemberConfig\n" + setting
		legacy := "cluster: {etcd: {" + setting + "}}"

		for _, d := range []compare.Drift{
			configtest.Compare(t, render("v1.14", ""), render("v1.15", documents)),
			configtest.Compare(t, render("v1.14", legacy), render("v1.15", "")),
			configtest.Compare(t, render("v1.15", documents), render("v1.14", "")),
			configtest.Compare(t, render("v1.15", ""), render("v1.14", legacy)),
		} {
			if !d.NeedsReboot() {
				t.Errorf("%s needs no reboot", configtest.KeysOf(d))
			}
			if d.Live.Data() == nil {
				continue
			}

			live, err := configloader.NewFromBytes(d.Live.Data())
			if err != nil || live.EtcdMemberConfig() == nil || live.EtcdCAConfig() == nil {
				t.Errorf("the live part of %s has no config for etcd (%v)", configtest.KeysOf(d), err)
			}
		}
	}
}

func TestAnImpliedChangeShowsItsValues(t *testing.T) {
	t.Parallel()
	d := configtest.Compare(t, written(t, legacyKubelet), written(t, kubeletDocument+", maxPods: 250}"))
	changes := new(compare.Differ).Changes(d)
	if len(changes) != 2 || !slices.Equal(changes[0].Diff, []string{"-maxPods: 200", "+maxPods: 250"}) || changes[1].Moved != 3 || changes[1].Diff != nil {
		t.Errorf("%+v", changes)
	}
}

func TestI9AnImpliedChangeShowsNoSecret(t *testing.T) {
	t.Parallel()
	const login = "{username: me, password: hunter2}"
	d := configtest.Compare(t, written(t, "cluster: secretboxEncryptionSecret: hunter1 + machine: registries: {config: {a: {auth: "+login+"}}}"), written(t,
		"RegistryAuthConfig name: a, username: me, password: hunter3 + KubeEtcdEncryptionConfig config: {resources: [{providers: [{secretbox: {keys: [{secret: hunter4}]}}]}]}"))
	changes := new(compare.Differ).Changes(d)
	if len(changes) < 2 {
		t.Fatal(configtest.KeysOf(d))
	}
	for _, c := range changes {
		if text := c.String() + strings.Join(c.Diff, "\n"); strings.Contains(text, "hunter") {
			t.Error(text)
		}
	}
}

func TestRaisingTheContractByHandNamesTheNewDefaults(t *testing.T) {
	t.Parallel()
	d := configtest.Compare(t, configtest.Patched(t, "v1.13", "", "").RunningOn("v1.14.1"), configtest.Patched(t, "v1.14", "", ""))
	got := configtest.KeysOf(d)
	for _, want := range []string{"SecurityProfileConfig added (needs a reboot)", "FilesystemTrimConfig added", "KubeAPIServerConfig.startupProbes changed", "settings move unchanged"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in %s", want, got)
		}
	}
	if len(d.Keys) > 20 || strings.Contains(got, "cluster.ca") || !d.RestartsAPI {
		t.Errorf("%d keys: %s", len(d.Keys), got)
	}
}

func TestI21APendingKeyKeepsItsFingerprintWhenItMoves(t *testing.T) {
	t.Parallel()
	const path = "machine.kubelet.clusterDNS"
	fingerprint := func(text string) string { return compare.Fingerprints(written(t, text), path)[0] }
	unset, legacy := fingerprint(""), fingerprint("machine: kubelet: {clusterDNS: [10.0.0.1]}")
	if moved := fingerprint("KubeletConfig clusterDNS: [10.0.0.1]"); moved != legacy || moved == unset {
		t.Errorf("%s after the move, %s before it, %s without the key", moved, legacy, unset)
	}
	if reverted := fingerprint("KubeletConfig image: a"); reverted != unset {
		t.Error("the key stays pending after its removal from the document")
	}
}
