package machineconfig_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// patched returns a generated config with a patch, and with more keys in the inventory.
func patched(t *testing.T, contract, patch, keys string) machineconfig.Config {
	t.Helper()
	s := generating(t, "v1.14.1", contract, map[string]string{"defaults": "configPatches: [../../p.yaml]\n" + keys, "p.yaml": patch})
	c, _, err := s.source.Read(s.one(t))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func compare(t *testing.T, running, wanted machineconfig.Config) machineconfig.Drift {
	t.Helper()
	d, err := machineconfig.Compare(running, wanted)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func keysOf(d machineconfig.Drift) string { return strings.Join(machineconfig.Describe(d.Keys), "; ") }

const (
	document = "apiVersion: v1alpha1\nkind: "
	aFile    = "machine: {files: [{path: /var/a, op: create, content: hunter2}]}\n"
)

func TestADifferenceNamesItsKeysAndWhetherItNeedsAReboot(t *testing.T) {
	t.Parallel()
	modules := func(list string) string { return "machine: {kernel: {modules: [" + list + "]}}" }
	for _, tt := range []struct{ contract, before, after, want string }{
		{"v1.13", "", sysctl("vm.a", "hunter2"), "machine.sysctls.vm.a added"},
		{"v1.13", sysctl("a", "1"), sysctl("a", "2"), "machine.sysctls.a changed"},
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
		d := compare(t, patched(t, tt.contract, tt.before, ""), patched(t, tt.contract, tt.after, ""))
		if got := keysOf(d); got != tt.want || d.Refusal != "" || strings.Contains(fmt.Sprintf("%+v", d), "hunter2") {
			t.Errorf("%s to %s: %s, want %s; %s", tt.before, tt.after, got, tt.want, d.Refusal)
		}
	}
}

func TestLayoutAndVersionsAreNoDifference(t *testing.T) {
	t.Parallel()
	for _, contract := range []string{"v1.13", "v1.14"} {
		running := patched(t, contract, "", "")
		text := "# a comment\n" + strings.NewReplacer("debug: false", "debug: no", "type: controlplane", "type: 'controlplane' # role").Replace(string(running.Data()))
		commented, err := machineconfig.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		d := compare(t, commented, patched(t, contract, "", "talosVersion: v1.14.2\nkubernetesVersion: v1.36.3"))
		if len(d.Keys) > 0 || strings.Contains(string(d.Whole.Data()), "v1.36.3") || d.Whole.KubernetesVersion() != "1.32.3" {
			t.Errorf("%s: %s differ, and Kubernetes would be %s", contract, keysOf(d), d.Whole.KubernetesVersion())
		}
	}
}

func TestWhatNeedsNoRebootCanBeSentByItself(t *testing.T) {
	t.Parallel()
	running := patched(t, "v1.13", "machine: {udev: {rules: [a]}}", "")
	d := compare(t, running, patched(t, "v1.13", "machine: {sysctls: {a: b}, env: {A: b}}\n---\n"+document+"RegistryAuthConfig\nname: a\nusername: b\npassword: c", ""))
	got := []string{keysOf(compare(t, running, d.Live)), keysOf(compare(t, d.Live, d.Whole))}
	want := []string{"machine.sysctls.a added", "machine.env.A added (needs a reboot); machine.udev.rules removed (needs a reboot); RegistryAuthConfig[a] added (needs a reboot)"}
	if diff := cmp.Diff(want, got); diff != "" || compare(t, d.Live, d.Whole).Live.Data() != nil {
		t.Errorf("the two steps (-want +got):\n%s", diff)
	}
}

func TestAChangeThatWouldLoseTheNodeIsRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ contract, patch, want string }{
		{"v1.13", "machine: {type: worker}", "role"},
		{"v1.13", "machine: {ca: {crt: " + stranger + "}}", "machine.ca"},
		{"v1.13", "cluster: {secretboxEncryptionSecret: aHVudGVyMg==}", "cluster.secretboxEncryptionSecret"},
		{"v1.14", document + "DiscoveryIdentityConfig\nclusterID: aHVudGVyMg==", "DiscoveryIdentityConfig"},
		{"v1.13", "machine: {systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}", "STATE"},
		{"v1.14", document + "VolumeConfig\nname: EPHEMERAL\nencryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}", "EPHEMERAL"},
	} {
		if d := compare(t, patched(t, tt.contract, "", ""), patched(t, tt.contract, tt.patch, "")); !strings.Contains(d.Refusal, tt.want) {
			t.Errorf("%s: the refusal is %q", tt.patch, d.Refusal)
		}
	}
}

func TestTheNameOfADocumentFromACommandIsHidden(t *testing.T) {
	t.Parallel()
	s := generating(t, "v1.14.1", "v1.14", map[string]string{"defaults": "configPatches: ['exec:cat ../../p.yaml']", "p.yaml": document + "LinkConfig\nname: hunter2\nmtu: 9000"})
	if got := keysOf(compare(t, patched(t, "v1.14", "", ""), s.render(t))); got != "LinkConfig[…] added; DHCPv4Config[other NICs] removed" {
		t.Error(got)
	}
}

func TestAConfigForARunningNodeKeepsTheCardThatHasItsAddress(t *testing.T) {
	t.Parallel()
	const second = "0c:c4:7a:00:00:02"
	for _, keys := range []string{"", "vlan: 10\n", "versionContract: v1.14\n"} {
		s := generating(t, "v1.14.1", "v1.13", map[string]string{"defaults": keys + "ip: 10.20.0.11/24\ngateway: 10.20.0.1\nmacs: [0c:c4:7a:00:00:01, " + second + "]"})
		wanted := s.render(t)
		running, err := wanted.BootedFrom(second)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := wanted.ForCard(s.one(t), running.CardMAC()); err != nil || again.Digest() != running.Digest() || running.Digest() == wanted.Digest() {
			t.Errorf("with %q the card is %q: %v", keys, running.CardMAC(), err)
		}
		if _, err := wanted.ForCard(s.one(t), ""); err == nil {
			t.Errorf("with %q a card was guessed", keys)
		}
	}
}

func FuzzCompare(f *testing.F) {
	f.Add(small, small+"---\nkind: A\nname: &a [*a]\nb: {c: d}\n")
	f.Add(aFile, "machine: {sysctls: {a: b}, kubelet: {image: 'a:v1'}, udev: 1}\n")
	f.Fuzz(func(t *testing.T, a, b string) {
		before, errBefore := machineconfig.Parse([]byte(a))
		after, errAfter := machineconfig.Parse([]byte(b))
		if errBefore != nil || errAfter != nil {
			return
		}
		if d, err := machineconfig.Compare(before, after); err == nil && d.Whole.Data() == nil {
			t.Error("there is no config to send")
		}
	})
}
