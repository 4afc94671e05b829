package inventory_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

const noapicFile = "customization:\n  extraKernelArgs: [noapic, nolapic]\n"

func TestASchematicFileIsReadFromTheFolderOfTheFileThatNamesIt(t *testing.T) {
	t.Parallel()
	dir := tree(t, map[string]string{
		"nodes/_defaults.yaml":   "schematicID: " + schematic + "\n",
		"nodes/c/_defaults.yaml": "schematic: ../../configs/schematic.yaml\n",
		"nodes/c/rack/n1.yaml":   "",
		"nodes/d/n2.yaml":        "",
		"configs/schematic.yaml": noapicFile,
	})
	settle(t, dir)
	loader := inventory.NewLoader(filepath.Join(dir, "nodes"))
	for _, step := range []struct{ content, id string }{{noapicFile, noapicID}, {"customization: {}\n", schematic}} {
		write(t, dir, "configs/schematic.yaml", step.content)
		loaded, findings, _, err := loader.Reload()
		if err != nil || len(findings) > 0 {
			t.Fatal(findings, err)
		}
		n := node(t, loaded, "n1")
		if n.SchematicID != step.id || n.Schematic == nil || n.SchematicFile() != "../configs/schematic.yaml" || n.Origin("schematicID").String() != "c/_defaults.yaml:1" {
			t.Errorf("n1 has %s from %s in %s, want %s", n.SchematicID, n.Origin("schematicID"), n.SchematicFile(), step.id)
		}
		if got := node(t, loaded, "n2").SchematicID; got != schematic {
			t.Errorf("n2 has %s", got)
		}
	}
}

func TestASchematicWithATemplateIsRefusedAtItsLine(t *testing.T) {
	t.Parallel()
	const arg = "customization:\n  extraKernelArgs:\n  - ip=%s::10.20.0.1:255.255.255.0\n"
	for name, tc := range map[string]struct{ path, content, at string }{
		"a kernel argument":  {"_s.yaml.tpl", fmt.Sprintf(arg, "{{ .Node.IP }}"), "c/_s.yaml.tpl:3"},
		"another extension":  {"_s.yaml", "customization:\n  meta: [{key: 10, value: 'ip: {{.Node.IP}}'}]\n", "c/_s.yaml:2"},
		"a whole value":      {"_s.yaml", "customization:\n  meta:\n  - {key: 10, value: {{ .Node.IP }} }\n", "c/_s.yaml:3"},
		"a condition":        {"_s.tpl", "customization:\n{{- if .Data.gpu }}\n  bootloader: grub\n{{- end }}\n", "c/_s.tpl:2"},
		"an embedded config": {"_s.tpl", "customization:\n  embeddedMachineConfiguration: |\n    hostname: {{ .Node.Host }}\n", "c/_s.tpl:3"},
		"inline":             {"{customization: {extraKernelArgs: ['ip={{ .ip }}']}}", "", "c/_defaults.yaml:1"},
		"a comment":          {"_s.tpl", "# it was {{ .Node.IP }}\n" + noapicFile, ""},
		"an embedded chart":  {"_s.yaml", "customization:\n  embeddedMachineConfiguration: |\n    text: '{{ .Labels.alert }}'\n", ""},
	} {
		files := map[string]string{"c/_defaults.yaml": "schematic: " + tc.path + "\n", "c/n1.yaml": ""}
		if tc.content != "" {
			files["c/"+tc.path] = tc.content
		}
		_, findings := load(t, tree(t, files))
		if tc.at == "" && len(findings) == 0 {
			continue
		}
		if len(findings) != 1 || fmt.Sprintf("%s:%d", findings[0].File, findings[0].Line) != tc.at || !findings.HasErrors() || !strings.Contains(findings[0].Message, "unrendered") {
			t.Errorf("%s: %s\nwant an error at %q", name, findings, tc.at)
		}
	}

	// The hint is a schematic for each node.
	loaded, findings := load(t, tree(t, map[string]string{
		"c/n1.yaml": "schematic: _n1.yaml\n", "c/_n1.yaml": fmt.Sprintf(arg, "10.20.0.11"), "c/n2.yaml": "schematic: _n2.yaml\n", "c/_n2.yaml": fmt.Sprintf(arg, "10.20.0.12"),
	}))
	if len(findings) > 0 || node(t, loaded, "n1").SchematicID == node(t, loaded, "n2").SchematicID {
		t.Errorf("the nodes have one image, or findings: %s", findings)
	}
}

func TestMistakesInASchematicFileHaveTheirPlace(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ path, content, want string }{
		"a misspelt key": {"_s.yaml", "# ours\ncustomization:\n  extraKernelArg: [a]\n", "c/_s.yaml:3:3: error: unknown key"},
		"no YAML":        {"_s.yaml", "a: b\n c: d\n", "c/_s.yaml:2: error"},
		"empty":          {"_s.yaml", "# none\n", "c/_s.yaml:1: error"},
		"a key file":     {"_s.yaml", "hunter2\n", "c/_s.yaml:1:1: error"},
		"encrypted":      {"_s.yaml", "owner: ENC[AES256_GCM,data:x]\nsops: {}\n", "encrypted with sops"},
		"missing":        {"_t.yaml", "", "c/_defaults.yaml:1:12: error: the schematic _t.yaml cannot be read"},
		"a folder":       {".", "", "c/_defaults.yaml:1:12: error"},
		"a template":     {"_{{ .name }}.yaml", "", "cannot be a template"},
	} {
		_, findings := load(t, tree(t, map[string]string{"c/_defaults.yaml": "schematic: " + tc.path + "\ninstall: true\n", "c/_s.yaml": tc.content, "c/n1.yaml": "", "c/n2.yaml": ""}))
		if len(findings) != 1 || !strings.Contains(findings.String(), tc.want) || strings.Contains(findings.String(), "hunter2") {
			t.Errorf("%s: %s\nwant only %s", name, findings, tc.want)
		}
	}
}
