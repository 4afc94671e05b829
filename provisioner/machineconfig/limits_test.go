package machineconfig_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// numbered repeats a text, with its number in place of each #.
func numbered(count int, text string) string {
	var all strings.Builder
	for i := range count {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return all.String()
}

// aliases returns lists with nine aliases of the one before.
func aliases(levels int) string {
	text := "a0: &a0 [x]"
	for i := range levels {
		text += fmt.Sprintf(", a%d: &a%[1]d [%s]", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
	}
	return "{machine: {pods: [{" + text + "}]}}\n"
}

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

// The texts are just beyond the limits, so that a broken check fails the test and not its host.
func TestATextBeyondALimitIsRefusedWhereverItComesFrom(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"aliases":                   aliases(5),
		"aliases behind the dashes": "--- " + aliases(5),
		"aliases behind a mistake":  "kind: [\n---\n" + aliases(5),
		"aliases of a long value":   "a: &a " + strings.Repeat("x", 100_000) + "\nb: [" + strings.Repeat("*a,", 50) + "]\n",
		"an alias in itself":        "a: &a [*a]\n",
		"depth":                     "machine: {pods: [{a: " + nested(70) + "}]}\n",
		"depth by aliases":          "a: &a " + nested(40) + "\nb: " + strings.Replace(nested(40), "[]", "[*a]", 1) + "\n",
		"depth of JSON":             `[{"op": "add", "path": "/a` + "\x7f" + `", "value": ` + nested(70) + "}]",
		"keys":                      "machine:\n  sysctls:\n" + numbered(2001, "    k#: a\n"),
		"items":                     "machine:\n  certSANs:\n" + numbered(5001, "  - h#\n"),
		"documents":                 numbered(1001, "---\nkind: K#\n"),
		"lines":                     "a: |\n" + strings.Repeat(" x\n", 300_000),
	} {
		for _, field := range []string{"configPatches: [../../p.yaml]", "configPatches: [../../p.tmpl]", "configPatches: ['exec:cat ../../p.yaml']", "machineConfig: ../../p.yaml"} {
			s := adopted(t, map[string]string{"defaults": field + "\n", "p.yaml": text, "p.tmpl": text})
			found := (&machineconfig.Reviewer{WithoutSecrets: true}).Check(s.Source, s.Nodes(t))
			if configtest.Having(found, inventory.RuleConfigLimit, inventory.Error, "") != 1 {
				t.Errorf("%s in %s: %.300s", name, field, found)
			}
		}
	}
}

func TestPatchesThatOnlyExceedALimitTogetherAreRefused(t *testing.T) {
	t.Parallel()
	many := map[string]string{}
	for i := range 257 {
		many[fmt.Sprintf("c/all/%d.yaml", i)] = configtest.Sysctl("a", "1")
	}
	const pod = "- {op: add, path: /machine/pods, value: [{a: {b: [x]}}]}\n"
	for name, files := range map[string]map[string]string{
		"keys":     {"c/all/a.yaml": "machine:\n  sysctls:\n" + numbered(1500, "    a#: a\n"), "c/all/b.yaml": "machine:\n  sysctls:\n" + numbered(1500, "    b#: a\n")},
		"files":    many,
		"copies":   {"c/all/a.yaml": pod + numbered(17, "- {op: copy, from: /machine/type, path: /machine/pods/0/c#}\n")},
		"doubling": {"c/all/a.yaml": strings.Replace(pod, "x", strings.Repeat("x", 600_000), 1) + numbered(4, "- {op: copy, from: /machine/pods/0/a, path: /machine/pods/0/a/c#}\n")},
		"a loop":   {"c/all/a.tmpl": "machine:\n  sysctls:\n{{ range $i := 2001 }}    k{{ $i }}: a\n{{ end }}"},
		"output":   {"defaults": "configPatches: ['exec:head -c 6000000 /dev/zero']\n"},
	} {
		files["nodes/k8s/n1.yaml"] = "labels: {role: worker}\nversionContract: v1.11\n" // one document, for JSON patches
		s := adopted(t, files)
		if found := (&machineconfig.Reviewer{WithoutSecrets: true}).Check(s.Source, s.Nodes(t)); configtest.Having(found, inventory.RuleConfigLimit, inventory.Error, "") != 1 {
			t.Errorf("%s: %.300s", name, found)
		}
	}
}

func TestPatchesWithinTheLimitsApply(t *testing.T) {
	t.Parallel()
	c := adopted(t, map[string]string{
		"nodes/k8s/n1.yaml": "labels: {role: controlplane}\nversionContract: v1.11\n",
		"c/all/a.yaml":      "machine: {nodeLabels: &labels {rack: a}, nodeAnnotations: *labels}\n",
		"c/all/b.yaml":      "cluster:\n  inlineManifests:\n  - name: crds\n    contents: |\n" + numbered(20_000, "      key#: [a, b]\n"),
		"c/all/c.yaml":      "- {op: copy, from: /machine/nodeLabels/rack, path: /machine/nodeLabels/row}\n- {op: add, path: /machine/nodeLabels/room, value: b}\n",
	}).Render(t)
	configtest.Contains(t, string(c.Data()), "key19999", "row: a", "room: b")
}

func TestNoExecRunsNoCommand(t *testing.T) {
	t.Parallel()
	for _, field := range []string{"configPatches: ['exec:touch ../../ran']", "machineConfig: exec:touch ../../ran", "secretsBundle: exec:touch ../../ran", "talosconfig: exec:touch ../../ran"} {
		s := adopted(t, map[string]string{"defaults": field + "\n"})
		found := (&machineconfig.Reviewer{WithoutSecrets: true, NoExec: true}).Check(s.Source, s.Nodes(t))
		if _, err := os.Stat(filepath.Join(s.Dir, "ran")); err == nil || found.HasErrors() || configtest.Having(found, inventory.RuleConfigUnchecked, inventory.Warning, "touch") != 1 {
			t.Errorf("%s: %v, %s", field, err, found)
		}
	}
}

// BenchmarkPatchSizes validates a node with a patch at a quarter, a half and all of each limit.
func BenchmarkPatchSizes(b *testing.B) {
	for _, shape := range []struct {
		name, head, item string
		most             int
	}{
		{"keys", "machine:\n  sysctls:\n", "    k#: a\n", 1996},
		{"items", "machine:\n  certSANs:\n", "  - h#\n", 5000},
		{"interfaces", "machine:\n  network:\n    interfaces:\n", "    - {interface: e#, dhcp: true}\n", 5000},
		{"documents", "", "---\n" + configtest.InKind("RegistryMirrorConfig", "name: r#.example\nendpoints: [{url: 'https://m.example'}]\n"), 996},
		{"values", "machine:\n  pods:\n", "  - {a#: [" + numbered(96, "x#,") + "]}\n", 996},
		{"lines", "machine:\n  files:\n  - op: create\n    path: /var/a\n    content: |\n", "      x\n", 280_000},
	} {
		for _, count := range []int{shape.most / 4, shape.most / 2, shape.most} {
			b.Run(fmt.Sprint(shape.name, "-", count), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					b.StopTimer()
					s := adopted(b, map[string]string{"c/all/a.yaml": "# " + b.TempDir() + "\n" + shape.head + numbered(count, shape.item)}) // the comment defeats the caches
					nodes := s.Nodes(b)
					b.StartTimer()
					if found := new(machineconfig.Reviewer).Check(s.Source, nodes); found.HasErrors() {
						b.Fatalf("%.300s", found)
					}
				}
			})
		}
	}
}
