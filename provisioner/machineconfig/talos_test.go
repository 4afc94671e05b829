package machineconfig_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
)

const (
	named   = "---\napiVersion: v1alpha1\nkind: HostnameConfig\nhostname: n1\n"
	kubelet = "---\napiVersion: v1alpha1\nkind: KubeletConfig\nimage: ghcr.io/siderolabs/kubelet:v1.37.0\n"
)

// A config is validated as the node's version of Talos does it. want is a part of the error, or ""
// if this version accepts the config.
func TestAConfigIsRefusedWhereTheNodesTalosRefusesIt(t *testing.T) {
	t.Parallel()
	twice := strings.Replace(configtest.Small, "type: worker", "type: worker, network: {hostname: n1}", 1) + named
	dns := strings.Replace(configtest.Small, "type: worker", "type: worker, features: {hostDNS: {enabled: false, forwardKubeDNSToHost: true}}", 1)
	for name, tc := range map[string]struct {
		config string
		want   map[string]string // want by version
	}{
		"sound":                 {configtest.Small, map[string]string{"v1.9.5": "", "v1.10.9": "", "v1.11.6": "", "v1.12.11": "", "v1.13.9": "", "v1.14.1": ""}},
		"host named twice":      {twice, map[string]string{"v1.12.11": "c.yaml:1: static hostname is already set", "v1.13.9": "static hostname is already set", "v1.14.1": "static hostname is already set"}},     // siderolabs/talos#12891
		"host named stably":     {strings.Replace(configtest.Small, "type: worker", "type: worker, features: {stableHostname: true}", 1) + named, map[string]string{"v1.13.9": "stable hostname is already set"}}, // siderolabs/talos#12541
		"newer than the node":   {configtest.Small + named, map[string]string{"v1.11.6": "kind HostnameConfig, which Talos v1.11.6", "v1.12.11": "", "v1.14.1": ""}},
		"no such kind":          {configtest.Small + strings.Replace(named, "HostnameConfig", "HostConfig", 1), map[string]string{"v1.13.9": "kind HostConfig, which Talos v1.13.9", "v1.14.1": "which Talos v1.14.1"}},
		"no such key":           {strings.Replace(configtest.Small, "token", "tokken", 1), map[string]string{"v1.9.5": "c.yaml:1: unknown keys: machine.tokken", "v1.14.1": "unknown keys: machine.tokken"}},
		"a key of a newer one":  {configtest.Small + named + "useNewThing: true\n", map[string]string{"v1.14.1": "unknown keys: useNewThing"}},
		"a rule since 1.13":     {dns, map[string]string{"v1.9.5": "", "v1.12.11": "", "v1.13.9": "requires hostDNS.enabled to be true"}},
		"a kind of 1.14":        {configtest.Small + kubelet, map[string]string{"v1.13.9": "kind KubeletConfig", "v1.14.1": ""}},
		"said twice since 1.14": {strings.Replace(configtest.Small, "type: worker", "type: worker, kubelet: {}", 1) + kubelet, map[string]string{"v1.14.1": "c.yaml:1: kubelet config is already set in v1alpha1 config (.machine.kubelet)"}},
		"a document twice":      {configtest.Small + named + named, map[string]string{"v1.13.9": "duplicate document", "v1.14.1": "duplicate document"}},
	} {
		for version, want := range tc.want {
			t.Run(name+", "+version, func(t *testing.T) {
				t.Parallel()
				s := configtest.NewSite(t, map[string]string{"nodes/k8s/n1.yaml": "talosVersion: " + version + "\nmachineConfig: ../../c.yaml\n", "c.yaml": tc.config})
				if want == "" {
					s.Render(t)
					return
				}
				configtest.Contains(t, s.Refused(t), want)
			})
		}
	}
}

// The old way to set a host name is in a patch, so the error must name the patch.
func TestARefusalNamesThePatchThatItComesFrom(t *testing.T) {
	t.Parallel()
	s := configtest.NewSite(t, map[string]string{
		"nodes/k8s/n1.yaml": "talosVersion: v1.13.9\nmachineConfig: ../../c.yaml\nconfigPatches:\n- ../../name.yaml.tmpl\n", "c.yaml": configtest.Small + named,
		"name.yaml.tmpl": "machine:\n  network:\n    hostname: {{ .name }}\n",
	})
	configtest.Contains(t, s.Refused(t), "k8s/n1: configPatches (../name.yaml.tmpl:3)", "machine.network.hostname", "HostnameConfig")
}

// I9: Talos' own errors quote the wrong value.
func TestARefusalRepeatsNoValueOfTheConfig(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ old, replacement, want string }{
		"a URL":            {"https://10.20.0.10:6443", "https://u:hunter2@10.20.0.10 :x", ""},
		"an address":       {"type: worker", "type: worker, network: {interfaces: [{interface: eth0, addresses: [hunter2/24]}]}", "invalid CIDR address: …"},
		"no address":       {"type: worker", "type: worker, network: {interfaces: [{interface: eth0, addresses: ['hunter2\"x']}]}", "failed to parse IP address …"},
		"a key of a VPN":   {"type: worker", "type: worker, network: {interfaces: [{interface: wg0, wireguard: {privateKey: aHVudGVyMg==}}]}", "private key is invalid: wrong key length"},
		"a wrong type":     {"type: worker", "type: worker, sysctls: hunter2", "c.yaml:1: the value has the wrong type"},
		"an unknown key":   {"type: worker", "type: worker, tokken: {a: hunter2}", "unknown keys: machine.tokken.a"},
		"what is no text":  {"type: worker", "type: worker, ca: hunter2", ""},
		"base64 that is n": {configtest.Authority, "'hunter2 hunter2'", ""},
		"a label":          {"type: worker", "type: worker, nodeLabels: {a: 'hunter2 !'}", "label value … is invalid"},
		"words":            {"type: worker", "type: worker, network: {interfaces: [{interface: eth0, routes: [{network: correct horse}]}]}", "invalid network address"},
		"an enumeration":   {"type: worker", "type: worker, network: {interfaces: [{interface: eth0, bond: {mode: hunter2}}]}", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := configtest.NewSite(t, map[string]string{"nodes/k8s/n1.yaml": "talosVersion: v1.13.9\nmachineConfig: ../../c.yaml\n", "c.yaml": strings.ReplaceAll(configtest.Small+named, tc.old, tc.replacement)})
			message := s.Refused(t) + s.Check(t).String()
			configtest.Contains(t, message, tc.want)
			for _, secret := range []string{"hunter2", "correct", "horse", "aHVudGVyMg"} {
				if strings.Contains(message, secret) {
					t.Errorf("%q is in %s", secret, message)
				}
			}
		})
	}
}
