package compare_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
)

func TestAnOldValueIsShownOnlyIfItCannotBeASecret(t *testing.T) {
	t.Parallel()
	const endpoint, manifest = "cluster: {controlPlane: {endpoint: 'VALUE'}}", "cluster: {extraManifests: ['VALUE']}"
	const release, name = "https://git.example.net/acme/cni/v1.2.0/install.yaml", "https://k8s.corp.example:6443"
	volume := configtest.Doc("UserVolumeConfig", "name: data\nprovisioning: {diskSelector: {match: '!system_disk'}, maxSize: 1GiB}\nfilesystem: {type: VALUE}")
	for _, tc := range []struct {
		patch, before, after string
		shown                bool
	}{
		{volume, "xfs", "ext4", true},
		{"machine: {kubelet: {extraConfig: {type: VALUE}}}", "xfs", "ext4", false},
		{endpoint, "https://10.20.0.9:6443", name, true},
		{endpoint, "https://[fd00::9]:6443", name, true},
		{endpoint, "https://api.corp.example:6443", name, true},
		{endpoint, "https://api.other.example:6443", name, false},
		{endpoint, "https://203.0.113.5:6443", "https://198.0.113.5:6443", false},
		{manifest, "https://git.example.net/acme/cni/v1.1.9/install.yaml", release, true},
		{manifest, "https://git.example.net/acme/cni/v1.2.0/install-ha.yml", release, true},
		{configtest.Doc("KubeExternalManifestConfig", "name: cni\nurl: VALUE"), "https://git.example.net/acme/cni/v1.1.9/install.yaml", release, true},
		{manifest, "https://git.example.net/acme/cni/v1.1.9/install.yaml?a=b", release, false},
		{manifest, "https://git.example.net/acme/cni/v1.1.9/install.yaml#b", release, false},
		{manifest, "https://me@git.example.net/acme/cni/v1.1.9/install.yaml", release, false},
		{manifest, "https://git.example.net/acme/qwkjzhvb/install.yaml", release, false},
		{manifest, "https://git.example.net/acme/3f9a77c1d2.yaml", release, false},
		{manifest, "https://qwkjzhvb.example.net/acme/cni/v1.2.0/install.yaml", release, false},
		{"machine: {env: {A: 'VALUE'}}", "https://10.20.0.9", "https://10.20.0.8", false},
	} {
		with := func(file, value string) configtest.Site {
			return configtest.WithPatches(t, "v1.13", map[string]string{file: strings.Replace(tc.patch, "VALUE", value, 1)})
		}
		running := with("p/a.yaml", tc.before).Read(t)
		if text := textOfChanges(changesTo(t, running, with("p/a.yaml", tc.after).Read(t))); strings.Contains(text, tc.before) != tc.shown || !strings.Contains(text, tc.after) {
			t.Errorf("%s is to be shown: %v\n%s", tc.before, tc.shown, text)
		}
		showsNone(t, changesTo(t, running, with("p/private.yaml", tc.after).Read(t)), tc.before)
	}
}
