package machineconfig_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// scriptSite returns a control plane with the whole configs that `cluster init` writes for scripts.
func scriptSite(t *testing.T, c machineconfig.Cluster, values string) configtest.Site {
	t.Helper()
	tree := map[string]string{
		"nodes/k8s-prod/node-01.yaml": "schematicID: " + configtest.Vanilla + "\nmachineConfig: ../../configs/controlplane.yaml\nip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: eth0\n" + values,
	}
	for name, text := range generated(t, c) {
		tree["configs/"+name] = text
	}
	return configtest.NewSite(t, tree)
}

const withNodePatch = "configPatches: [../../configs/node.yaml.tmpl]\n"

func TestTheInstallerOfWholeConfigsFollowsTheInventory(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ made, upgraded, key string }{
		{"v1.13.8", "v1.13.9", "machine.install.image"},
		{"v1.13.9", "v1.14.1", "machine.install.image"},
		{"v1.14.0", "v1.14.1", "installer.image of UnattendedInstallConfig"},
	} {
		cluster, version := machineconfig.Cluster{TalosVersion: tt.made}, "talosVersion: "+tt.upgraded+"\n"
		for _, disk := range []string{"", "installDisk: /dev/sdb\n"} {
			s := scriptSite(t, cluster, version+withNodePatch+disk)
			if got, want := s.Render(t).Install().Image, machineconfig.InstallerImage(tt.upgraded, configtest.Vanilla, false); got != want {
				t.Errorf("made for %s: it installs %s, want %s", tt.made, got, want)
			}
			if findings := s.Check(t); findings.HasErrors() {
				t.Errorf("made for %s:\n%s", tt.made, findings)
			}
		}
		// Without the patch a person must correct the file, so the hint names the key that it has.
		configtest.Contains(t, fmt.Sprint(scriptSite(t, cluster, version).Check(t)), "fix "+tt.key)
	}
}

func TestAnInstallationTakesTheKubernetesOfTheInventory(t *testing.T) {
	t.Parallel()
	for _, talos := range []string{"v1.13.9", "v1.14.1"} {
		s := scriptSite(t, machineconfig.Cluster{TalosVersion: talos, KubernetesVersion: "1.35.0"}, fmt.Sprintf("talosVersion: %s\nkubernetesVersion: v1.36.3\n%s", talos, withNodePatch))
		text := string(s.Render(t).Data())
		for _, image := range []string{"kubelet", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy"} {
			if !strings.Contains(text, image+":v1.36.3") || strings.Contains(text, image+":v1.35.0") {
				t.Errorf("Talos %s: %s does not have the version of the inventory", talos, image)
			}
		}
		findings := s.Check(t)
		if len(findings) != 1 || findings[0].Rule != inventory.RuleConfigKube || findings[0].Severity != inventory.Warning {
			t.Fatalf("Talos %s: want one warning, got\n%s", talos, findings)
		}
		configtest.Contains(t, findings[0].Message, "1.35.0", "1.36.3")
	}
}

func TestAGeneratedConfigKeepsTheDiskThatAPatchSelects(t *testing.T) {
	t.Parallel()
	s := configtest.NewSite(t, map[string]string{
		"nodes/k8s-prod/node-01.yaml": "secretsBundle: " + secretsFile(t) + "\nclusterEndpoint: https://10.20.0.10:6443\nversionContract: v1.14\ntalosVersion: v1.14.1\n" +
			"kubernetesVersion: v1.36.3\nlabels: {role: worker}\nconfigPatches: [../../disk.yaml]\nschematicID: " + configtest.Vanilla + "\n",
		"disk.yaml": "apiVersion: v1alpha1\nkind: UnattendedInstallConfig\nprovisioning: {diskSelector: {match: 'disk.transport == \"nvme\"'}}\n",
	})
	if got := s.Render(t).Install(); got.Match != `disk.transport == "nvme"` || got.Image != machineconfig.InstallerImage("v1.14.1", configtest.Vanilla, false) {
		t.Errorf("it installs %q on %q", got.Image, got.Match)
	}
}
