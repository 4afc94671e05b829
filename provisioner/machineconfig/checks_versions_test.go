package machineconfig_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// versionSite returns a node with a generated config and the patch p.yaml.
func versionSite(t *testing.T, role, talos, kubernetes, patch string) configtest.Site {
	t.Helper()
	return configtest.NewSite(t, map[string]string{
		"nodes/prod/node-01.yaml": fmt.Sprintf("kubernetesVersion: %s\ntalosVersion: %s\nversionContract: %s\nlabels: {role: %s}\nsecretsBundle: %s\nschematicID: %s\n",
			kubernetes, talos, machineconfig.ContractOf(talos), role, secretsFile(t), configtest.Vanilla) +
			"clusterEndpoint: https://10.20.0.10:6443\ninstallDisk: /dev/sda\nconfigPatches: [../../p.yaml]\n",
		"p.yaml": patch,
	})
}

func TestEveryPairOfTalosAndKubernetesIsValidIfTalosSupportsIt(t *testing.T) {
	t.Parallel()
	for minor := 9; minor <= 14; minor++ {
		talos := fmt.Sprintf("v1.%d.1", minor)
		t.Run(talos, func(t *testing.T) {
			t.Parallel()
			host, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: talos})
			if err != nil {
				t.Fatal(err)
			}
			pairs := 0
			for k := 26; k <= 38; k++ {
				kubernetes := fmt.Sprintf("v1.%d.5", k)
				parsed, _ := compatibility.ParseKubernetesVersion(kubernetes)
				supported := parsed.SupportedWith(host) == nil
				if supported {
					pairs++
				}
				for _, role := range []string{"controlplane", "worker"} {
					s := versionSite(t, role, talos, kubernetes, "# none\n")
					findings := s.Check(t)
					_, _, err := s.Source.Render(s.One(t))
					refused := slices.ContainsFunc(findings, func(f inventory.Finding) bool {
						return f.Severity == inventory.Error && f.Rule == inventory.RuleConfigKube && f.Field == "kubernetesVersion" && f.Line == 1
					})
					if supported && len(findings) > 0 || refused == supported || (err == nil) != supported {
						t.Errorf("a %s with %s, supported: %t, rendered with %v, findings:\n%s", role, kubernetes, supported, err, findings)
					}
				}
			}
			if pairs != 6 {
				t.Errorf("%d supported versions were tried, want 6", pairs)
			}
		})
	}
}

func TestAPinIsAFindingAtItsLineAndIsNotInstalled(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ section, key, kind, name string }{
		{"machine", "kubelet", "KubeletConfig", "kubelet"},
		{"cluster", "apiServer", "KubeAPIServerConfig", "kube-apiserver"},
		{"cluster", "controllerManager", "KubeControllerManagerConfig", "kube-controller-manager"},
		{"cluster", "scheduler", "KubeSchedulerConfig", "kube-scheduler"},
		{"cluster", "proxy", "KubeProxyConfig", "kube-proxy"},
	} {
		for talos, form := range map[string]string{
			"v1.13.9": c.section + ":\n  " + c.key + ":\n    image: ", "v1.14.1": "apiVersion: v1alpha1\nkind: " + c.kind + "\nimage: ",
		} {
			pin := form + "mirror.test/" + c.name + ":"
			s := versionSite(t, "controlplane", talos, "v1.35.0", pin+"v1.33.0\n")
			findings := s.Check(t)
			if len(findings) != 1 || findings[0].Rule != inventory.RuleConfigKube || findings[0].Severity != inventory.Warning || findings[0].File != "../p.yaml" || findings[0].Line != 3 {
				t.Fatalf("%s on %s: findings:\n%s", c.name, talos, findings)
			}
			if text := string(s.Render(t).Data()); !strings.Contains(text, "mirror.test/"+c.name+":v1.35.0") {
				t.Errorf("%s on %s is not installed in the inventory's version", c.name, talos)
			}
			configtest.Contains(t, findings[0].Hint, "tag v1.35.0")
			if configtest.Write(t, filepath.Join(s.Dir, "p.yaml"), pin+"v1.35.0\n"); len(s.Check(t)) > 0 {
				t.Errorf("%s on %s: the hint does not help:\n%s", c.name, talos, s.Check(t))
			}
		}
	}
}

func TestAnImageThatAnInstallationKeepsIsChecked(t *testing.T) {
	t.Parallel()
	image := func(key, name string) string { return "cluster: {" + key + ": {image: 'r.test/" + name + "'}}\n" }
	for name, tt := range map[string]struct {
		role, talos, patch string
		warnings, errors   int
	}{
		"too new for Talos":      {"controlplane", "v1.11.6", image("scheduler", "s:v1.35.0@sha256:00"), 2, 1},
		"Talos 1.10 takes it":    {"controlplane", "v1.10.9", image("scheduler", "s:v1.35.0@sha256:00"), 3, 0},
		"too old for the API":    {"controlplane", "v1.11.6", image("scheduler", "s:v1.31.0@sha256:00"), 2, 0},
		"without a tag":          {"controlplane", "v1.11.6", image("scheduler", "s@sha256:00"), 1, 1},
		"Talos ignores the tag":  {"controlplane", "v1.11.6", image("proxy", "p@sha256:00"), 2, 0},
		"switched off":           {"controlplane", "v1.11.6", "cluster: {proxy: {disabled: true, image: 'r.test/p:v1.20.0'}}\n", 0, 0},
		"a worker":               {"worker", "v1.11.6", image("scheduler", "s:v1.35.0@sha256:00"), 0, 0},
		"a build of one's own":   {"controlplane", "v1.11.6", image("scheduler", "s:v1.33.1-fips"), 0, 0},
		"an etcd that is newer":  {"controlplane", "v1.13.9", image("etcd", "etcd:v3.7.1"), 1, 0},
		"an etcd that it starts": {"controlplane", "v1.13.9", image("etcd", "etcd:v3.5.21"), 0, 0},
	} {
		s := versionSite(t, tt.role, tt.talos, "v1.33.1", tt.patch)
		findings, counts := s.Check(t), map[inventory.Severity]int{}
		for _, f := range findings {
			if f.Rule == inventory.RuleConfigKube && f.File == "../p.yaml" {
				counts[f.Severity]++
			}
		}
		if _, _, err := s.Source.Render(s.One(t)); counts[inventory.Warning] != tt.warnings || counts[inventory.Error] != tt.errors || (err != nil) != (tt.errors > 0) {
			t.Errorf("%s: rendered with %v, findings:\n%s", name, err, findings)
		}
	}
}

func TestAnInstallationKeepsTheVariantOfTheKubelet(t *testing.T) {
	t.Parallel()
	for tag, findings := range map[string]int{"v1.36.3-fat": 0, "v1.36.3-slim": 0, "v1.35.0-fat": 1, "v1.36.3-rc.1-slim": 1} {
		s := versionSite(t, "worker", "v1.13.9", "v1.36.3", "machine: {kubelet: {image: 'ghcr.io/siderolabs/kubelet:"+tag+"'}}\n")
		if got, want := s.Render(t).Images()["kubelet"], "ghcr.io/siderolabs/kubelet:v1.36.3"+tag[strings.LastIndexByte(tag, '-'):]; got != want || len(s.Check(t)) != findings {
			t.Errorf("%s is installed as %s, want %s; findings:\n%s", tag, got, want, s.Check(t))
		}
	}
}

func TestAnOldKubernetesKeepsTryMode(t *testing.T) {
	t.Parallel()
	s := versionSite(t, "worker", "v1.13.9", "v1.31.5", "# none\n")
	running := s.Read(t)
	configtest.Write(t, filepath.Join(s.Dir, "p.yaml"), "machine: {sysctls: {vm.a: b}, files: [{path: /var/a, op: create, content: a}]}\n")
	drift, err := compare.Configs(running, s.Read(t))
	if err != nil || !drift.NeedsReboot() || !strings.Contains(string(drift.Live.Data()), "vm.a") {
		t.Errorf("the sysctl is not tried before the reboot: %v, %v", drift.Keys, err)
	}
}
