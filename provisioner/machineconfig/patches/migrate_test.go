package patches_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

func head(kind string) string { return "apiVersion: v1alpha1\nkind: " + kind + "\n" }

type textCase struct{ before, after, controlPlane string }

func plainCases() map[string]textCase {
	return map[string]textCase{
		"nothing to move": {before: "machine:   {certSANs: [a],   network: {interfaces: []}}", after: "machine:   {certSANs: [a],   network: {interfaces: []}}"},
		"comments move with their keys": {
			before: "# Tuning.\nmachine:\n    # For storage.\n    kubelet:\n        # We have large nodes.\n        extraConfig:\n            maxPods: 200 # not 110\n",
			after:  "# Tuning.\n# For storage.\n" + head("KubeletConfig") + "# We have large nodes.\nconfig:\n    maxPods: 200 # not 110\n",
		},
		"the rest stays byte for byte": {
			before: "---\n# SANs\nmachine:\n  certSANs:   [ a ]\n\n  sysctls: {a.b: \"1\"} # why\n---\nkind:   X\n\n\nlist:\n- a\n",
			after:  "---\n# SANs\nmachine:\n  certSANs:   [ a ]\n---\nkind:   X\n\n\nlist:\n- a\n---\n" + head("SysctlConfig") + "params: {a.b: \"1\"} # why\n",
		},
		"control planes": {
			before:       "cluster: {proxy: {disabled: yes}, network: {cni: {name: none}}}\n",
			after:        head("KubeFlannelCNIConfig") + "$patch: delete\n",
			controlPlane: head("KubeProxyConfig") + "enabled: false\n",
		},
		"items": {
			before: "machine:\n  kernel:\n    modules:\n    # Ceph\n    - name: nbd\n    - {name: b, parameters: [c]}\n",
			after:  "# Ceph\n" + head("KernelModuleConfig") + "name: nbd\n---\n" + head("KernelModuleConfig") + "name: b\nparameters: [c]\n",
		},
		"block scalar": {
			before: "cluster:\n  inlineManifests:\n    - name: a\n      contents: |\n        ---\n        a: b\n\n        # last\n",
			after:  head("KubeInlineManifestConfig") + "name: a\nmanifest: |\n  ---\n  a: b\n\n  # last\n",
		},
		"mirror": {
			before: "machine:\n  registries:\n    mirrors:\n      '*':\n        overridePath: true\n        endpoints: [https://a]\n",
			after:  head("RegistryMirrorConfig") + "name: '*'\nendpoints:\n  - url: https://a\n    overridePath: true\n",
		},
		"aliases": {
			before: "machine:\n  nodeLabels: &a {b: c}\n  nodeAnnotations: *a\n",
			after:  head("KubeNodeConfig") + "labels: {b: c}\nannotations:\n  b: c\n",
		},
		"a default keeps its comment": {before: "cluster:\n  discovery:\n    enabled: true # KubeSpan needs it\n", after: "# KubeSpan needs it\n"},
		"a deleted section":           {before: "machine:\n  install:\n    $patch: delete\n  certSANs: [a]\n", after: "machine:\n  certSANs: [a]\n"},
	}
}

func templateCases() map[string]textCase {
	return map[string]textCase{
		"values": {
			before: "machine:\n  nodeLabels:\n    {{ .data.key }}: {{ index .labels \"a}}\" }}\n{{ toYaml .data.labels | indent 4 }}\n",
			after:  head("KubeNodeConfig") + "labels:\n  {{ .data.key }}: {{ index .labels \"a}}\" }}\n{{ toYaml .data.labels | indent 2 }}\n",
		},
		"branches": {
			before: "machine:\n  certSANs: [a]\n{{- if .a }}\n  token: b\n{{- else }}\n  sysctls: {c: d}\n{{- end }}\n",
			after:  "machine:\n  certSANs: [a]\n{{- if .a }}\n  token: b\n{{- end }}\n{{- if .a }}\n{{- else }}\n---\n" + head("SysctlConfig") + "params: {c: d}\n{{- end }}\n",
		},
		"range": {
			before: "machine:\n  kernel:\n    modules:\n      {{- range .data.modules }}\n      - name: {{ . }}\n      {{- end }}\n",
			after:  "{{- range .data.modules }}\n---\n" + head("KernelModuleConfig") + "name: {{ . }}\n{{- end }}\n",
		},
		"printed switches": {
			before: "{{- $off := .data.off }}\ncluster:\n  proxy:\n    disabled: {{ $off }}\n  allowSchedulingOnControlPlanes: {{ .data.small }}\n",
			after:  "{{- $off := .data.off }}\n",
			controlPlane: "{{- $off := .data.off }}\n" + head("KubeProxyConfig") + "enabled: {{ ne (print ($off)) \"true\" }}\n{{- if eq (print (.data.small)) \"true\" }}\n---\n" +
				head("KubeNodeConfig") + "taints:\n  node-role.kubernetes.io/control-plane:\n    $patch: delete\n{{- end }}\n",
		},
	}
}

func TestAMigrationKeepsTheLayoutOfAPatch(t *testing.T) {
	t.Parallel()
	for template, cases := range map[bool]map[string]textCase{false: plainCases(), true: templateCases()} {
		for name, tc := range cases {
			got, err := patches.Migration{Template: template, Split: true}.Apply(tc.before)
			if diff := cmp.Diff([]string{tc.after, tc.controlPlane}, []string{got.Text, got.ControlPlane}); err != nil || diff != "" || len(got.Stuck) > 0 {
				t.Errorf("%s: %v, stuck %v:\n%s\n%s", name, err, got.Stuck, got.Text, diff)
			}
		}
	}
}

func TestAKeyWithoutAnEquivalentIsNamedAndCanStay(t *testing.T) {
	t.Parallel()
	const kubelet = "machine:\n  kubelet:\n    extraMounts: [{source: /a}]\n    extraArgs: {a: b}\n"
	got, err := patches.Migration{}.Apply(kubelet + "    nodeIP: {validSubnets: [c]}\n")
	if err != nil || got.Stuck["KubeletConfig"] != "machine.kubelet.extraMounts" {
		t.Fatalf("stuck: %v, %v", got.Stuck, err)
	}
	keep := patches.Migration{}
	for kind := range maps.Keys(got.Stuck) {
		keep.Keep = append(keep.Keep, kind)
	}
	got, err = keep.Apply(kubelet + "    nodeIP: {validSubnets: [c]}\n")
	if want := kubelet + "---\n" + head("KubeNodeConfig") + "nodeIP: {validSubnets: [c]}\n"; err != nil || got.Text != want || len(got.Stuck) > 0 {
		t.Errorf("%v, stuck %v:\n%s", err, got.Stuck, got.Text)
	}
}

func TestWhatCannotBeEditedIsAnError(t *testing.T) {
	t.Parallel()
	for _, text := range []string{`[{"op": "add", "path": "/machine/env", "value": {}}]`, "- op: remove\n  path: /machine/env\n"} {
		if _, err := (patches.Migration{}).Apply(text); !errors.Is(err, patches.ErrJSONPatch) {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := (patches.Migration{Template: true}).Apply("machine: {{ if .a }}\n  env: {a: b}\n{{ end }}\n"); err == nil {
		t.Error("a branch that begins in a line was accepted")
	}
}

func FuzzMigration(f *testing.F) {
	for _, cases := range []map[string]textCase{plainCases(), templateCases()} {
		for _, tc := range cases {
			f.Add(tc.before)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := patches.Migration{Template: true, Split: true}.Apply(text)
		if err == nil && len(got.Kinds) == 0 && got.Text != text {
			t.Errorf("no key has moved, and the text is now %q", got.Text)
		}
		if err == nil && !strings.Contains(text, "__action") && strings.Contains(got.Text+got.ControlPlane, "__action") {
			t.Errorf("a placeholder is left in %+v", got)
		}
	})
}

func TestTheCommentAtTheTopOfAFileStaysThere(t *testing.T) {
	t.Parallel()
	const heading = "---\n# yaml-language-server: $schema=a\n# Site-wide tuning.\n"
	for _, rest := range []string{"", "cluster:\n  etcd: {extraArgs: {a: b}}\n"} {
		got, err := patches.Migration{}.Apply(heading + "machine:\n  sysctls: {a: b}\n  kubelet: {extraConfig: {maxPods: 1}}\n" + rest)
		if err != nil || !strings.HasPrefix(got.Text, heading) || strings.Count(got.Text, "#") != 2 {
			t.Errorf("%v:\n%s", err, got.Text)
		}
	}
}

// The migration writes by one table, and the diff names what it has written by another.
func TestEveryMoveLeadsToASettingThatItsKeyDecides(t *testing.T) {
	t.Parallel()
	for _, row := range patches.Table() {
		for _, m := range row.Moves {
			key := strings.Split(strings.TrimSuffix(row.Key+"."+m.From, "."), ".")
			if strings.HasPrefix(row.Key, "machine.registries") {
				key = append(key, "NAME", map[string]string{"RegistryAuthConfig": "auth", "RegistryTLSConfig": "tls"}[row.Kind])
			}
			target := canonical.Change{Kind: row.Kind, Name: row.Name, Path: m.To}
			isDecided := func(p canonical.Place) bool { return p.Overlaps(target) }
			if m.Old != "" {
				continue // a switch stands for a whole document, or for nothing
			}
			if !slices.ContainsFunc(canonical.Settings(canonical.Place{Kind: canonical.Legacy, Path: key}), isDecided) {
				t.Errorf("%s moves to %s, but the canonical form has it elsewhere", strings.Join(key, "."), target)
			}
		}
	}
}

func TestAFileWithoutADocumentStaysWhileOthersMove(t *testing.T) {
	t.Parallel()
	const files = "machine:\n  files:\n    - op: create\n      path: /etc/cri/conf.d/20-customization.part\n      content: |\n        [a]\n"
	got, err := patches.Migration{}.Apply(files)
	if want := "apiVersion: v1alpha1\nkind: CRICustomizationConfig\nname: custom\ncontent: |\n  [a]\n"; err != nil || got.Text != want || len(got.Stuck) > 0 {
		t.Errorf("%v, %v:\n%s", err, got.Stuck, got.Text)
	}
	if got, _ = (patches.Migration{}).Apply(files + "    - {op: create, path: /var/a, content: b}\n"); len(got.Stuck) > 0 || !strings.HasPrefix(got.Text, "machine:\n  files:\n    - {op: create, path: /var/a, content: b}\n---\n") {
		t.Errorf("another file is lost:\n%s", got.Text)
	}
}

func TestManifestsOfOneOwnerGetDifferentNames(t *testing.T) {
	t.Parallel()
	got, err := patches.Migration{}.Apply("cluster:\n  extraManifests:\n    - https://git.test/a/b/releases/v1/crds.yaml\n    - https://git.test/a/c/releases/v1/crds.yaml\n")
	if err != nil || !strings.Contains(got.Text, "name: a-b-crds\n") || !strings.Contains(got.Text, "name: a-c-crds\n") {
		t.Errorf("%v:\n%s", err, got.Text)
	}
}
