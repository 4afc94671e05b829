package compare_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

const (
	document = "apiVersion: v1alpha1\nkind: "
	aFile    = "machine: {files: [{path: /var/a, op: create, content: hunter2}]}\n"
)

func TestADifferenceNamesItsKeysAndWhetherItNeedsAReboot(t *testing.T) {
	t.Parallel()
	modules := func(list string) string { return "machine: {kernel: {modules: [" + list + "]}}" }
	for _, tt := range []struct{ contract, before, after, want string }{
		{"v1.13", "", configtest.Sysctl("vm.a", "hunter2"), "machine.sysctls.vm.a added"},
		{"v1.13", configtest.Sysctl("a", "1"), configtest.Sysctl("a", "2"), "machine.sysctls.a changed"},
		{
			"v1.14", "machine: {files: [{path: /etc/cri/conf.d/20-customization.part, op: create, content: a}]}", document + "CRICustomizationConfig\nname: b\ncontent: a",
			"machine.files removed (needs a reboot); CRICustomizationConfig.(fragment names) changed (the container runtime restarts)", // its Talos version is unknown
		},
		{
			"v1.14", "machine: {files: [{path: /etc/a, op: overwrite, content: b}]}", document + "EtcFileConfig\nname: a\ncontents: b",
			"machine.files removed (needs a reboot); EtcFileConfig[a] added (needs a reboot)",
		},
		{"v1.14", "", document + "EtcFileConfig\nname: a\ncontents: b", "EtcFileConfig[a] added"},
		{"v1.13", aFile, "", "machine.files removed (needs a reboot)"},
		{"v1.13", "", "cluster: {inlineManifests: [{name: a, contents: hunter2}], etcd: {extraArgs: {a: b}}}", "cluster.etcd.extraArgs.a added (needs a reboot); cluster.inlineManifests added (applied with the manifests)"},
		{"v1.13", modules("{name: a}"), modules("{name: a}, {name: b}"), "machine.kernel.modules changed"},
		{"v1.13", modules("{name: a}, {name: b}"), modules("{name: a}"), "machine.kernel.modules changed (needs a reboot)"},
		{"v1.14", "", document + "LinkConfig\nname: eno1\nmtu: 9000", "LinkConfig[eno1] added; DHCPv4Config[other NICs] removed"},
		{"v1.14", document + "LinkConfig\nname: eno1\nmtu: 9000", document + "LinkConfig\nname: eno1\nmtu: 1500", "LinkConfig[eno1].mtu changed"},
		{"v1.14", "", document + "EnvironmentConfig\nvariables: {A: hunter2}", "EnvironmentConfig added (needs a reboot)"},
		{"v1.14", document + "KernelModuleConfig\nname: a", "", "KernelModuleConfig[a] removed (needs a reboot)"},
	} {
		d := configtest.Compare(t, configtest.Patched(t, tt.contract, tt.before, ""), configtest.Patched(t, tt.contract, tt.after, ""))
		if got := configtest.KeysOf(d); got != tt.want || d.Refusal != "" || strings.Contains(fmt.Sprintf("%+v", d), "hunter2") {
			t.Errorf("%s to %s: %s, want %s; %s", tt.before, tt.after, got, tt.want, d.Refusal)
		}
	}
}

func TestLayoutAndVersionsAreNoDifference(t *testing.T) {
	t.Parallel()
	for _, contract := range []string{"v1.13", "v1.14"} {
		running := configtest.Patched(t, contract, "", "")
		text := "# a comment\n" + strings.NewReplacer("debug: false", "debug: no", "type: controlplane", "type: 'controlplane' # role").Replace(string(running.Data()))
		commented, err := machineconfig.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		d := configtest.Compare(t, commented, configtest.Patched(t, contract, "", "talosVersion: v1.14.2\nkubernetesVersion: v1.36.3"))
		if len(d.Keys) > 0 || strings.Contains(string(d.Whole.Data()), "v1.36.3") || d.Whole.KubernetesVersion() != "1.32.3" {
			t.Errorf("%s: %s differ, and Kubernetes would be %s", contract, configtest.KeysOf(d), d.Whole.KubernetesVersion())
		}
	}
}

func TestWhatNeedsNoRebootCanBeSentByItself(t *testing.T) {
	t.Parallel()
	running := configtest.Patched(t, "v1.13", "machine: {udev: {rules: [a]}}", "")
	d := configtest.Compare(t, running, configtest.Patched(t, "v1.13", "machine: {sysctls: {a: b}, env: {A: b}}\n---\n"+document+"RegistryAuthConfig\nname: a\nusername: b\npassword: c", ""))
	got := []string{configtest.KeysOf(configtest.Compare(t, running, d.Live)), configtest.KeysOf(configtest.Compare(t, d.Live, d.Whole))}
	want := []string{"machine.sysctls.a added", "machine.env.A added (needs a reboot); machine.udev.rules removed (needs a reboot); RegistryAuthConfig[a] added (needs a reboot)"}
	if diff := cmp.Diff(want, got); diff != "" || configtest.Compare(t, d.Live, d.Whole).Live.Data() != nil {
		t.Errorf("the two steps (-want +got):\n%s", diff)
	}
}

func TestAChangeThatWouldLoseTheNodeIsRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ contract, patch, want string }{
		{"v1.13", "machine: {type: worker}", "role"},
		{"v1.13", "machine: {ca: {crt: " + configtest.Stranger + "}}", "machine.ca"},
		{"v1.13", "cluster: {secretboxEncryptionSecret: aHVudGVyMg==}", "cluster.secretboxEncryptionSecret"},
		{"v1.14", document + "DiscoveryIdentityConfig\nclusterID: aHVudGVyMg==", "DiscoveryIdentityConfig"},
		{"v1.13", "machine: {systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}", "STATE"},
		{"v1.14", document + "VolumeConfig\nname: EPHEMERAL\nencryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}", "EPHEMERAL"},
	} {
		if d := configtest.Compare(t, configtest.Patched(t, tt.contract, "", ""), configtest.Patched(t, tt.contract, tt.patch, "")); !strings.Contains(d.Refusal, tt.want) {
			t.Errorf("%s: the refusal is %q", tt.patch, d.Refusal)
		}
	}
}

func TestTheNameOfADocumentFromACommandIsHidden(t *testing.T) {
	t.Parallel()
	s := configtest.Generating(t, "v1.14.1", "v1.14", map[string]string{"defaults": "configPatches: ['exec:cat ../../p.yaml']", "p.yaml": document + "LinkConfig\nname: hunter2\nmtu: 9000"})
	if got := configtest.KeysOf(configtest.Compare(t, configtest.Patched(t, "v1.14", "", ""), s.Render(t))); got != "LinkConfig[…] added; DHCPv4Config[other NICs] removed" {
		t.Error(got)
	}
}

func TestAConfigForARunningNodeKeepsTheCardThatHasItsAddress(t *testing.T) {
	t.Parallel()
	const second = "0c:c4:7a:00:00:02"
	for _, keys := range []string{"", "vlan: 10\n", "versionContract: v1.14\n"} {
		s := configtest.Generating(t, "v1.14.1", "v1.13", map[string]string{"defaults": keys + "ip: 10.20.0.11/24\ngateway: 10.20.0.1\nmacs: [0c:c4:7a:00:00:01, " + second + "]"})
		wanted := s.Render(t)
		running, err := wanted.BootedFrom(second)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := wanted.ForCard(s.One(t), running.CardMAC()); err != nil || again.Digest() != running.Digest() || running.Digest() == wanted.Digest() {
			t.Errorf("with %q the card is %q: %v", keys, running.CardMAC(), err)
		}
		if _, err := wanted.ForCard(s.One(t), ""); err == nil {
			t.Errorf("with %q a card was guessed", keys)
		}
	}
}

func FuzzCompare(f *testing.F) {
	f.Add(configtest.Small, configtest.Small+"---\nkind: A\nname: &a [*a]\nb: {c: d}\n")
	f.Add(aFile, "machine: {sysctls: {a: b}, kubelet: {image: 'a:v1'}, udev: 1}\n")
	f.Fuzz(func(t *testing.T, a, b string) {
		before, errBefore := machineconfig.Parse([]byte(a))
		after, errAfter := machineconfig.Parse([]byte(b))
		if errBefore != nil || errAfter != nil {
			return
		}
		if d, err := compare.Configs(before, after); err == nil && d.Whole.Data() == nil {
			t.Error("there is no config to send")
		}
	})
}
