package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

// BenchmarkTenfoldInput reports how much longer `inventory validate` takes for a file of ten times the usual size.
func BenchmarkTenfoldInput(b *testing.B) {
	const job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: a}\nspec:\n  template:\n    spec:\n      containers:\n"
	for _, kind := range []struct {
		name, node, file, head, item string
		usual                        int
	}{
		{"node", "", "nodes/prod/n1.yaml", "labels:\n", "  key#: a\n", 200},
		{"settings", "", "provision.yaml", "upgrade:\n  checks:\n", "  - {name: a#, program: [sh]}\n", 100},
		{"schematic", "schematic: FILE", "file", "customization:\n  extraKernelArgs:\n", "  - a#=b\n", 10},
		{"patch", "configPatches: [FILE]", "file", "machine:\n  sysctls:\n", "    a.b#: c\n", 150},
		{"data", "dataFiles: [FILE]", "file", "", "key#: {a: b, c: [d, e]}\n", 150},
		{"job", withHook + "before: {jobFile: FILE}}]}", "file", job, "      - {name: a#, image: b}\n", 100},
		{"manifests", "bootstrap: [{name: a, manifests: FILE}]", "file", "", "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: a#}\ndata:\n  a: |\n" + strings.Repeat("    a line of a dashboard or a script\n", 40), 500},
	} {
		b.Run(kind.name, func(b *testing.B) {
			validate := func(items int) time.Duration {
				dir := b.TempDir() // a new name and comment keep a result from being remembered
				files := map[string]string{
					"provision.yaml":            "inventory: DIR/nodes\nstate: DIR/state\n",
					"secrets.yaml":              newBundle(b),
					"nodes/prod/n1.yaml":        "serial: A1\ninstallDisk: /dev/sda\nsecretsBundle: DIR/secrets.yaml\n" + strings.TrimPrefix(withBundle, withRole) + kind.node + "\n",
					"nodes/prod/_defaults.yaml": withRole,
				}
				text := []byte(files[kind.file] + "# DIR\n" + kind.head)
				for i := range items {
					text = append(text, strings.ReplaceAll(kind.item, "#", fmt.Sprint(i))...)
				}
				files[kind.file] = string(text)
				for name, text := range files {
					path, text := filepath.Join(dir, name), strings.NewReplacer("FILE", dir+"/file", "DIR", dir).Replace(text)
					if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
						b.Fatal(err)
					}
				}
				var out strings.Builder
				start := time.Now()
				if Run(b.Context(), []string{"inventory", "validate", "--config", dir + "/provision.yaml"}, session.Caller{Out: &out, ErrOut: io.Discard}) != session.ExitDone {
					b.Fatalf("%.500s", &out)
				}
				return time.Since(start)
			}
			validate(kind.usual) // the first call builds tables
			var usual, tenfold time.Duration
			for b.Loop() {
				usual, tenfold = usual+validate(kind.usual), tenfold+validate(10*kind.usual)
			}
			b.ReportMetric(float64(tenfold)/float64(usual), "tenfold/usual")
		})
	}
}
