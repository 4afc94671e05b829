package machineconfig_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestGeneratedConfigsEqualThoseOfTalosctl(t *testing.T) {
	t.Parallel()
	talosctl := needs.Cached(t, "talosctl")
	const patch = "machine:\n  sysctls: {vm.nr_hugepages: '512'}\n  files: [{path: /var/a, op: create, content: b, permissions: 0o644}]\n"
	for _, version := range []string{"v1.9.5", "v1.12.6", "v1.13.9", "v1.14.1"} {
		for _, role := range []string{"controlplane", "worker"} {
			s := configtest.Generating(t, version, version, map[string]string{
				"p.yaml": patch, "nodes/k8s/n1.yaml": "labels: {role: " + role + "}\nnetworkFrom: patches\nconfigPatches: [../../p.yaml]\n",
			})
			command := exec.CommandContext(t.Context(), talosctl, "gen", "config", "k8s", "https://10.20.0.10:6443", "--with-secrets", "secrets.yaml",
				"--talos-version", version, "--kubernetes-version", "1.32.3", "--install-disk", "/dev/sda", "--config-patch", "@p.yaml",
				"--install-image", machineconfig.InstallerImage(version, configtest.Vanilla, false), "--with-docs=false", "--with-examples=false", "-t", role, "-o", "-")
			command.Dir = s.Dir
			want, err := command.Output()
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(strings.TrimSpace(string(want)), strings.TrimSpace(string(s.Render(t).Data()))); diff != "" {
				t.Errorf("%s of %s (-talosctl +ours):\n%s", role, version, diff)
			}
		}
	}
}

func TestAGeneratedConfigFollowsTheVersionsAndKeepsItsContract(t *testing.T) {
	t.Parallel()
	s := configtest.Generating(t, "v1.14.1", "v1.13", map[string]string{"defaults": "kubernetesVersion: v1.36.3\nip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: eno1\n"})
	c := s.Render(t)
	if got := fmt.Sprint(c.KubernetesVersion(), " ", c.Install().Image[len(c.Install().Image)-7:], " ", c.Hostname(), c.Addresses()); got != "1.36.3 v1.14.1 n1[10.20.0.11]" {
		t.Errorf("the config has %s", got)
	}
	if found := s.Check(t); slices.Contains(c.Kinds(), "KubeletConfig") || found.HasErrors() {
		t.Errorf("it has the kinds %q, and the findings %s", c.Kinds(), found)
	}
	if access, err := s.Source.Access(s.One(t)); err != nil || access == nil || access.Context != "k8s" {
		t.Errorf("its access is %v, %v", access, err)
	}
}

func TestADiskInAPatchStillGetsTheInstallerOfTheInventory(t *testing.T) {
	t.Parallel()
	for _, patch := range []string{
		"machine: {install: {diskSelector: {size: '>= 1TB'}}}\n",
		"apiVersion: v1alpha1\nkind: UnattendedInstallConfig\nprovisioning: {diskSelector: {match: disk.transport == 'nvme'}}\n",
	} {
		s := configtest.Generating(t, "v1.14.1", "v1.14", map[string]string{"defaults": "installDisk: null\nconfigPatches: [../../p.yaml]\n", "p.yaml": patch})
		if got := s.Render(t).Install().Image; got != machineconfig.InstallerImage("v1.14.1", configtest.Vanilla, false) {
			t.Errorf("with %s the installer is %q", patch, got)
		}
	}
}

func TestPatchesApplyInLayers(t *testing.T) {
	t.Parallel()
	layers := func(node string) map[string]string {
		return map[string]string{
			"defaults":          "configPatches: [../../all, '../../{{ .labels.role }}/', '../../node/{{ .name }}/']\nextraConfigPatches: [../../more/*.yaml]\n",
			"nodes/k8s/n1.yaml": "labels: {role: controlplane}\n" + node,
			"all/20.yaml":       configtest.Sysctl("order", "second"), "all/10.yaml": configtest.Sysctl("order", "first") + "cluster: {}\n", "all/README.md": "words",
			"all/comments.yaml": "# nothing\n---\n", "all/workers.yaml.tmpl": `{{ if eq .labels.role "worker" }}` + configtest.Sysctl("worker", "1") + "{{ end }}",
			"controlplane/a.yml": configtest.Sysctl("role", "1"), "worker/a.yaml": configtest.Sysctl("worker", "1"), "more/a.yaml": configtest.Sysctl("more", "1"), "more/b.json": "{",
			"nodes/k8s/_own.yaml": configtest.Sysctl("own", "1"),
		}
	}
	for node, want := range map[string]string{
		"":                                  `more: "1" order: second role: "1"`,
		"extraConfigPatches: [_own.yaml]\n": `more: "1" order: second own: "1" role: "1"`,
		"configPatches: [_own.yaml]\n":      `own: "1"`,
		"extraConfigPatches: null\n":        `order: second role: "1"`,
		`extraConfigPatches: ['exec:sed "s/own/{{ .name }}/" _own.yaml']`: `more: "1" n1: "1" order: second role: "1"`,
	} {
		_, rest, _ := strings.Cut(string(configtest.Generating(t, "v1.13.9", "v1.13", layers(node)).Render(t).Data()), "sysctls:")
		got, _, _ := strings.Cut(rest, "features:")
		if got = strings.Join(strings.Fields(got), " "); got != want {
			t.Errorf("with %q the sysctls are %s, want %s", node, got, want)
		}
	}
}

func TestWhatWouldLosePatchesOrCannotBeGeneratedIsRefused(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		files map[string]string
		rule  inventory.Rule
	}{
		"a missing common folder": {map[string]string{"defaults": "configPatches: [../../al/]"}, inventory.RuleConfigFile},
		"another spelling":        {map[string]string{"defaults": "configPatches: ['../../{{ .labels.role }}/']", "control_plane/a.yaml": ""}, inventory.RuleConfigFile},
		"another tool's template": {map[string]string{"defaults": "configPatches: [../../all/]", "all/a.yaml.j2": ""}, inventory.RuleConfigFile},
		"a command that fails":    {map[string]string{"defaults": "configPatches: ['exec:false hunter2']"}, inventory.RuleConfigSecret},
		"a misspelt role":         {map[string]string{"nodes/k8s/n1.yaml": "labels: {role: master}"}, inventory.RuleConfigType},
		"a contract that is new":  {map[string]string{"defaults": "versionContract: v1.14"}, inventory.RuleConfigInputs},
		"half a bundle":           {map[string]string{"secrets.yaml": "cluster: {id: hunter2}"}, inventory.RuleConfigSyntax},
	} {
		s := configtest.Generating(t, "v1.13.9", "v1.13", tt.files)
		if found := s.Check(t); len(found) != 1 || found[0].Rule != tt.rule || strings.Contains(found.String()+s.Refused(t), "hunter2") {
			t.Errorf("%s: %s", name, found)
		}
	}
}

func TestAReviewerNoticesANewFileInAFolder(t *testing.T) {
	t.Parallel()
	s, r := configtest.Generating(t, "v1.13.9", "v1.13", map[string]string{"defaults": "configPatches: ['../../node/{{ .name }}/']"}), machineconfig.Reviewer{}
	before := r.Check(s.Source, s.Nodes(t))
	configtest.Write(t, filepath.Join(s.Dir, "node/n1/a.yaml"), "machine: {unknown: 1}")
	if after := r.Check(s.Source, s.Nodes(t)); before.HasErrors() || !after.HasErrors() {
		t.Errorf("before: %s\nafter: %s", before, after)
	}
}

func TestFilesOfSopsAreDecryptedOnceAndLeftOutWithoutTheKey(t *testing.T) {
	sops := needs.Sops(t)
	s := configtest.Generating(t, "v1.13.9", "v1.13", map[string]string{
		"defaults": "configPatches: [../../all/]", "all/secret.yaml": configtest.Sysctl("a", "hunter2"), "nodes/k8s/n2.yaml": "labels: {role: worker}",
	})
	sops.Encrypt(t, filepath.Join(s.Dir, "secrets.yaml"))
	check := func(lenient bool) inventory.Findings {
		return (&machineconfig.Reviewer{WithoutSecrets: lenient}).Check(s.Source, s.Nodes(t))
	}
	t.Setenv("SOPS_AGE_KEY_FILE", filepath.Join(s.Dir, "none"))
	if found := check(true); len(found) != 1 || found[0].Rule != inventory.RuleConfigUnchecked || found.HasErrors() || !check(false).HasErrors() {
		t.Errorf("without the key: %s", found)
	}
	configtest.Write(t, filepath.Join(s.Dir, "all/wrong.yaml"), "machine: {type: wizard}")
	if found := check(true); !found.HasErrors() {
		t.Errorf("a wrong patch is not found without the key: %s", found)
	}
	secrets, _ := configtest.Bundle()
	configtest.Write(t, filepath.Join(s.Dir, "all/wrong.yaml"), "")
	configtest.Write(t, filepath.Join(s.Dir, "secrets.yaml"), secrets) // another text, whose failure is not remembered
	sops.Encrypt(t, filepath.Join(s.Dir, "secrets.yaml"), filepath.Join(s.Dir, "all/secret.yaml"))
	calls := filepath.Join(s.Dir, "calls")
	configtest.Write(t, filepath.Join(s.Dir, "bin/sops"), fmt.Sprintf("#!/bin/sh\necho >>%q\nexec %q \"$@\"\n", calls, sops.Program))
	if err := os.Chmod(filepath.Join(s.Dir, "bin/sops"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Join(s.Dir, "bin"))
	t.Setenv("SOPS_AGE_KEY_FILE", sops.KeyFile)
	found := check(false)
	c, _, err := s.Source.Render(s.Nodes(t)[1])
	if count, _ := os.ReadFile(calls); err != nil || len(found) > 0 || len(count) != 2 || !strings.Contains(string(c.Data()), "a: hunter2") {
		t.Errorf("sops ran %d times; %v %s", len(count), err, found)
	}
}
