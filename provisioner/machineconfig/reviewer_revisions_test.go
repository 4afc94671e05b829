package machineconfig_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestOnlyAChangedInputGivesAClusterANewRevision(t *testing.T) {
	t.Parallel()

	const worker = "labels: {role: worker}\n"

	s := configtest.Generating(t, "v1.13.9", "v1.13", map[string]string{
		"defaults":            "configPatches: [../../all/]\ndataFiles: [../../data.yaml]\n",
		"all/a.yaml.tmpl":     "machine: {sysctls: {vm.a: '{{ .data.a }}'}}\n",
		"data.yaml":           "a: 1\n",
		"nodes/k8s/n2.yaml":   worker,
		"nodes/other/o1.yaml": "labels: {role: controlplane}\n",
	})

	var r machineconfig.Reviewer

	r.Check(s.Source, s.Nodes(t))

	for _, step := range []struct {
		file, text string // without a text, it is deleted
		changes    bool
	}{
		{"README.md", "# Fleet\n", false},
		{"nodes/other/o2.yaml", worker, false},
		{"data.yaml", "a: 2\n", true},
		{"all/a.yaml.tmpl", "machine: {sysctls: {vm.b: '{{ .data.a }}'}}\n", true},
		{"all/b.yaml", configtest.Sysctl("vm.c", "1"), true},
		{"nodes/k8s/n2.yaml", "labels: {role: worker, rack: a}\n", true},
		{"nodes/k8s/n3.yaml", worker, true},
		{"nodes/k8s/n3.yaml", "", true},
		{"README.md", "# The fleet\n", false},
		{"nodes/k8s/n2.yaml", worker + "configPatches: ['exec:echo {}']\n", true},
		{"README.md", "# A fleet whose command may print something new\n", true},
	} {
		before, file := r.Revisions()["k8s"], filepath.Join(s.Dir, step.file)

		if step.text != "" {
			configtest.Write(t, file, step.text)
		} else if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}

		r.Check(s.Source, s.Nodes(t))

		if after := r.Revisions()["k8s"]; (after != before) != step.changes {
			t.Errorf("%s with %q: the revision went from %d to %d", step.file, step.text, before, after)
		}
	}
}
