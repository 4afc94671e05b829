package machineconfig_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestOneMistakeGivesOneAnnotationAtItsOwnLine(t *testing.T) {
	t.Parallel()
	const node = "nodes/k8s/n1.yaml"
	for name, tc := range map[string]struct {
		file, text, line, want string
		defaults               string
	}{
		"a no-break space in a node": {file: node, text: "labels:\u00a0\n  role: worker\n", line: "1", want: "U+00A0"},
		"a role outside of labels":   {file: node, text: "ip: 10.20.0.11/24\nrole: worker\n", line: "2", want: "labels.role"},
		"a role in upper case":       {file: node, text: "labels:\n  role: Worker\n", line: "2", want: `"Worker"`},
		"the role master":            {file: node, text: "labels:\n  role: master\n", line: "2", want: `"master"`},
		"a typo in a patch":          {file: "all/p.yaml", text: "machine:\n  sysctl: {a: b}\n", line: "2", want: "machine.sysctl.a"},
		"a tab in a patch":           {file: "all/p.yaml", text: "machine:\n\tsysctls: {a: b}\n", line: "2", want: "tab"},
		"a typo in a template":       {file: "all/p.yaml.tmpl", text: "machine:\n  sysctls: {a: '{{ uper .name }}'}\n", line: "2", want: "uper"},
		"a no-break space in a full config": {
			file: "full.yaml", text: "version: v1alpha1\nmachine:\u00a0\n  type: worker\n", line: "2", want: "U+00A0", defaults: "machineConfig: ../../full.yaml\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := configtest.Generating(t, "v1.13.9", "v1.13", map[string]string{
				"defaults": "configPatches: [../../all/]\n" + tc.defaults, "all/a.yaml": configtest.Sysctl("a", "b"), "nodes/k8s/n2.yaml": "labels: {role: worker}\n", tc.file: tc.text,
			})
			tree, findings, err := inventory.Load(s.Source.Inventory)
			if err != nil {
				t.Fatal(err)
			}
			findings = findings.With(new(machineconfig.Reviewer).Check(s.Source, tree.Nodes))
			var out strings.Builder
			if err := findings.WriteAnnotations(&out, inventory.Report{Root: "nodes"}); err != nil || len(findings) != 1 {
				t.Fatalf("%v\n%s", err, findings)
			}
			configtest.Contains(t, out.String(), "::error file="+tc.file+",line="+tc.line+",", tc.want)
		})
	}
}
