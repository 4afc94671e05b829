package machineconfig_test

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
	talosconfig "github.com/siderolabs/talos/pkg/machinery/config/config"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// initialized returns a site like that of `cluster init`, with the control plane n1 and the workers n2 and n3. The paths of
// the patches begin in the cluster's folder c.
func initialized(t *testing.T, talos, contract, defaults string, files ...patches.File) configtest.Site {
	t.Helper()
	all := map[string]string{
		"defaults":          "configPatches: ['../../c/" + strings.Join(derive.PatchFolders(), "', '../../c/") + "']\n" + defaults,
		"nodes/k8s/n2.yaml": "labels: {role: worker}\n", "nodes/k8s/n3.yaml": "labels: {role: worker}\n", "c/all/common.yaml": "",
	}
	for _, f := range files {
		all["c/"+f.Path] = f.Text
	}
	return configtest.Generating(t, talos, contract, all)
}

type recipeCase struct {
	// roles are those whose config has the effect: c and w.
	roles    string
	effect   func(config.Provider) bool
	defaults string
}

func mentions(value any, text string) bool { return strings.Contains(fmt.Sprint(value), text) }

func hasVolume(c config.Provider, name string) bool {
	return slices.ContainsFunc(c.UserVolumeConfigs(), func(v talosconfig.UserVolumeConfig) bool { return v.Name() == name })
}

func encrypts(c config.Provider, volume string) bool {
	v, found := c.Volumes().ByName(volume)
	return found && v.Encryption() != nil || c.Machine().SystemDiskEncryption().Get(volume) != nil
}

func recipeCases() map[string]recipeCase {
	return map[string]recipeCase{
		"cni":        {roles: "cw", effect: func(c config.Provider) bool { return c.K8sFlannelCNIConfig() == nil }},
		"kube-proxy": {roles: "c", effect: func(c config.Provider) bool { return !c.K8sProxyConfig().Enabled() }},
		"labels": {roles: "cw", effect: func(c config.Provider) bool {
			return c.K8sNodeConfig().Labels()["topology.kubernetes.io/zone"] == "room-a"
		}},
		"taints": {roles: "w", effect: func(c config.Provider) bool {
			return c.K8sNodeConfig().Taints()["example.com/dedicated"] == "storage:NoSchedule" || mentions(c.K8sKubeletConfig().ExtraConfig()["registerWithTaints"], "storage")
		}},
		"kubelet": {roles: "cw", effect: func(c config.Provider) bool {
			k := c.K8sKubeletConfig()
			return mentions(k.ExtraArgs()["v"], "2") && k.ExtraConfig()["maxPods"] == 200 && strings.HasSuffix(k.Image(), ":v1.32.3")
		}},
		"mounts": {roles: "cw", effect: func(c config.Provider) bool {
			return hasVolume(c, "longhorn") || mentions(c.K8sKubeletConfig().ExtraMounts(), "/var/lib/longhorn")
		}},
		"sans": {roles: "cw", effect: func(c config.Provider) bool {
			return slices.Contains(c.Machine().Security().CertSANs(), "talos.example.com") &&
				c.Machine().Type().IsControlPlane() == slices.Contains(c.K8sAPIServerConfig().CertSANs(), "k8s.example.com")
		}},
		"oidc": {roles: "c", effect: func(c config.Provider) bool {
			if document := c.K8sAuthenticationConfig(); document != nil {
				return mentions(document.Configuration()["jwt"], "login.example.com") && mentions(document.Configuration()["anonymous"], "/livez")
			}
			return mentions(c.K8sAPIServerConfig().ExtraArgs()["oidc-issuer-url"], "login.example.com")
		}},
		"scheduling": {roles: "cw", effect: func(c config.Provider) bool { return len(c.K8sNodeConfig().Taints()) == 0 }},
		"registry": {roles: "cw", effect: func(c config.Provider) bool {
			m := c.RegistryMirrorConfigs()["docker.io"]
			return m != nil && m.Endpoints()[0].Endpoint() == "https://mirror.example.com"
		}},
		"schematic": {roles: "cw", defaults: "schematicID: null\nschematic: ../../c/schematic.yaml\n", effect: func(c config.Provider) bool {
			const iscsi = "c9078f9419961640c712a8bf2bb9174933dfcf1da383fd8ea2b7dc21493f8bac" // as the Image Factory names it
			return mentions(c.Machine().Install().Image(), iscsi) || c.UnattendedInstallConfig() != nil && mentions(c.UnattendedInstallConfig().InstallerImage(), iscsi)
		}},
		"volume":     {roles: "w", effect: func(c config.Provider) bool { return hasVolume(c, "data") }},
		"encryption": {roles: "cw", effect: func(c config.Provider) bool { return encrypts(c, "STATE") && encrypts(c, "EPHEMERAL") }},
		"mirror": {roles: "cw", defaults: "installDisk: /dev/disk/by-id/md-name-talos:boot\n", effect: func(c config.Provider) bool {
			return len(c.RAIDArrayConfigs()) == 1 && mentions(c.UnattendedInstallConfig().VolumeSelector(), "md-name-talos:"+c.RAIDArrayConfigs()[0].Name())
		}},
	}
}

func TestEachRecipeIsValidAndHasItsEffect(t *testing.T) {
	t.Parallel()
	for name, tc := range recipeCases() {
		for _, version := range []string{"v1.10.9", "v1.13.9", "v1.14.1"} {
			contract := machineconfig.ContractOf(version)
			files := patches.Recipe(name, patches.FormOf(contract))
			if len(files) == 0 && name == "mirror" && contract != "v1.14" {
				continue
			}
			t.Run(name+" "+contract, func(t *testing.T) {
				t.Parallel()
				s := initialized(t, version, contract, tc.defaults, files...)
				if found := s.Check(t); len(found) > 0 {
					t.Fatal(found)
				}
				for i, c := range s.Loaded(t) {
					if want := strings.Contains(tc.roles, "cw"[i:i+1]); tc.effect(c) != want {
						t.Errorf("the effect on the %s is %v", c.Machine().Type(), !want)
					}
				}
				if tc.effect(initialized(t, version, contract, "").Loaded(t)[0]) {
					t.Error("a control plane has the effect without the recipe")
				}
			})
		}
	}
}

func TestEveryRecipeIsTestedAndInTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/patches.md")
	if err != nil {
		t.Fatal(err)
	}
	folder := os.DirFS("patches/recipes")
	if err := fs.WalkDir(folder, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(folder, path)
		if _, tested := recipeCases()[strings.TrimSuffix(d.Name(), ".yaml")]; !tested || !strings.Contains(string(page), string(text)) {
			t.Errorf("%s has no test, or is not on the page", path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

func TestTalosctlAcceptsAllRecipesTogether(t *testing.T) {
	t.Parallel()
	talosctl := needs.Cached(t, "talosctl")
	for _, version := range []string{"v1.13.9", "v1.14.1"} {
		contract, defaults := machineconfig.ContractOf(version), ""
		var files []patches.File
		for name, tc := range recipeCases() {
			if more := patches.Recipe(name, patches.FormOf(contract)); len(more) > 0 {
				files, defaults = append(files, more...), defaults+tc.defaults
			}
		}
		s := initialized(t, version, contract, defaults, files...)
		for _, c := range s.Loaded(t) {
			data, err := c.Bytes()
			if err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(s.Dir, "config.yaml")
			configtest.Write(t, file, string(data))
			if out, err := exec.CommandContext(t.Context(), talosctl, "validate", "--mode", "metal", "--config", file).CombinedOutput(); err != nil {
				t.Errorf("%s of %s: %v: %s", c.Machine().Type(), contract, err, out)
			}
		}
	}
}
