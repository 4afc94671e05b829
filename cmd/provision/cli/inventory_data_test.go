package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestI9ANodeIsShownWithItsDataButNotThatOfItsFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"_defaults.yaml": "cluster: c\ndataFiles: [_data.yaml]\n", "_data.yaml": "token: hunter2\n", "n1.yaml": "\ndata: {net: {dns: [a]}}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for format, want := range map[string]string{"table": `data.net n1.yaml:2 {"dns":["a"]}`, "json": `"data": { "net": { "dns": [ "a" ] } }`} {
		r := provision(t, "inventory", "show", "--inventory", dir, "--node", "n1", "-o", format)
		if out := strings.Join(strings.Fields(r.out), " "); !strings.Contains(out, want) || strings.Contains(out, "hunter2") {
			t.Errorf("want %s: %+v", want, r)
		}
	}
}
