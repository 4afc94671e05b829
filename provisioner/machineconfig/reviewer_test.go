package machineconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
)

// reviewing is an inventory with n nodes that share one template, and its reviewer.
type reviewing struct {
	t      testing.TB
	dir    string
	loader *inventory.Loader
	Reviewer
}

func newReviewing(t testing.TB, nodes int) *reviewing {
	t.Helper()
	r := &reviewing{t: t, dir: t.TempDir()}
	r.loader = inventory.NewLoader(filepath.Join(r.dir, "nodes"))
	r.write("c.yaml.tmpl", "machine:\n  type: worker\n  token: a.b\n  install: {disk: /dev/vda}\n  network: {hostname: '{{ .name }}'}\ncluster:\n  clusterName: k8s\n  controlPlane: {endpoint: 'https://10.20.0.10:6443'}\n")
	r.write("nodes/k8s/_defaults.yaml", "machineConfig: ../../c.yaml.tmpl\n")
	for i := range nodes {
		r.write(fmt.Sprintf("nodes/k8s/n%d.yaml", i), fmt.Sprintf("serial: S%d\n", i))
	}
	return r
}

func (r *reviewing) write(name, text string) {
	r.t.Helper()
	file := filepath.Join(r.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// check returns the findings and the number of rendered configs.
func (r *reviewing) check() (findings inventory.Findings, rendered int64) {
	r.t.Helper()
	tree, _, _, err := r.loader.Reload()
	if err != nil {
		r.t.Fatal(err)
	}
	before := r.rendered.Load()
	findings = r.Check(Source{Inventory: filepath.Join(r.dir, "nodes")}, tree.Nodes)
	return findings, r.rendered.Load() - before
}

func TestOnlyWhatChangedIsRenderedAnew(t *testing.T) {
	t.Parallel()
	r := newReviewing(t, 20)
	for _, step := range []struct {
		what, file, text string
		rendered         int64
		says             string
	}{
		{"at first", "README", "", 20, ""},
		{"nothing", "README", "", 0, ""},
		{"a label", "nodes/k8s/n3.yaml", "serial: S3\nlabels: {role: x}\n", 1, ""},
		{"a patch that is not there", "nodes/k8s/n4.yaml", "serial: S4\nconfigPatches: [../../p.yaml]\n", 1, "p.yaml: no such file"},
		{"nothing", "README", "", 0, "p.yaml: no such file"},
		{"the patch", "p.yaml", "machine: {network: {hostname: y}}\n", 1, ""},
		{"a node that comes", "nodes/k8s/n20.yaml", "serial: S20\n", 1, ""},
		{"the template", "c.yaml.tmpl", "machine:\n  type: {{ .vlan }}\n", 21, "has no value for vlan"},
		{"the defaults", "nodes/k8s/_defaults.yaml", "machineConfig: ../../d.yaml.tmpl\n", 21, "d.yaml.tmpl: no such file"},
	} {
		r.write(step.file, step.text)
		findings, rendered := r.check()
		if rendered != step.rendered || !strings.Contains(findings.String(), step.says) {
			t.Errorf("%s changed: %d configs were rendered, want %d; found %s", step.what, rendered, step.rendered, findings)
		}
		if fresh := new(Reviewer).Check(Source{Inventory: filepath.Join(r.dir, "nodes")}, r.nodes()); fresh.String() != findings.String() {
			t.Errorf("%s changed: found %s, a first look finds %s", step.what, findings, fresh)
		}
	}
}

func (r *reviewing) nodes() []inventory.Node {
	r.t.Helper()
	tree, _, err := inventory.Load(filepath.Join(r.dir, "nodes"))
	if err != nil {
		r.t.Fatal(err)
	}
	return tree.Nodes
}

// A hundred nodes must not wait a hundred times for the template that they share.
func TestATemplateThatNeverEndsIsTriedOnce(t *testing.T) {
	t.Parallel()
	r := newReviewing(t, 100)
	r.patience = 200 * time.Millisecond
	r.write("c.yaml.tmpl", "a: 1\n{{ range 2000000000 }}{{ end }}")
	findings, _ := r.check()
	if !strings.Contains(findings.String(), "c.yaml.tmpl:2: rendering timed out") {
		t.Errorf("found %s", findings)
	}
	if most := int64(runtime.GOMAXPROCS(0)); r.filled.Load() > most {
		t.Errorf("it was tried %d times, want at most once by each of %d workers", r.filled.Load(), most)
	}
}

// This measures the cost of one changed label, as a part of the first check.
func BenchmarkOneChangedLabelOf10000(b *testing.B) {
	r := newReviewing(b, 10_000)
	begun := time.Now()
	r.check()
	first := time.Since(begun)
	for i := 0; b.Loop(); i++ {
		r.write("nodes/k8s/n3.yaml", fmt.Sprintf("serial: S3\nlabels: {round: r%d}\n", i))
		if _, rendered := r.check(); rendered != 1 {
			b.Fatalf("%d configs were rendered", rendered)
		}
	}
	b.ReportMetric(b.Elapsed().Seconds()/float64(b.N)/first.Seconds(), "of-the-first-check")
}
