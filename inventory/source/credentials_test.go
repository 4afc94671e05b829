package source_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
)

func TestAChangeOfCredentialsBesideTheFolderIsANewGeneration(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, map[string]string{"nodes/a/n1.yaml": "serial: S1\n", "configs/secrets.yaml": "one"})
	options := source.DirectoryOptions{Path: filepath.Join(dir, "nodes"), Credentials: func(folder string, _ []inventory.Node) []string {
		return []string{filepath.Join(folder, "..", "configs", "secrets.yaml")}
	}}
	s, w := watching(t, options.Path, func(o *source.DirectoryOptions) { o.Credentials = options.Credentials })
	last := load(t, s)
	start(t, s)
	looked(t, s)
	for _, content := range []string{"two", "three"} { // a rotation replaces the file at each pass
		write(t, dir, map[string]string{"configs/next": content})
		if err := os.Rename(filepath.Join(dir, "configs", "next"), filepath.Join(dir, "configs", "secrets.yaml")); err != nil {
			t.Fatal(err)
		}
		last = w.until(t, "another generation", func(g source.Generation) bool { return g.ID != last.ID })
	}
	if id, err := options.Digest(t.Context()); err != nil || id != last.ID {
		t.Errorf("the digest is %s (%v), and the generation %s", id, err, last.ID)
	}
}

func TestACommitThatOnlyChangesAFileBesideTheInventoryIsANewGeneration(t *testing.T) {
	t.Parallel()
	u := newUpstream(t)
	u.commit(t, map[string]string{"nodes/a/n1.yaml": "serial: S1\n", "configs/secrets.yaml": "one"})
	s, _ := following(t, u, func(o *source.GitOptions) { o.Path = "nodes" })
	first := load(t, s)
	u.commit(t, map[string]string{"configs/secrets.yaml": "two"})
	second := load(t, s)
	if text, err := os.ReadFile(filepath.Join(second.Folder, "..", "configs", "secrets.yaml")); second.ID == first.ID || string(text) != "two" {
		t.Errorf("the generation %s after %s has %q: %v", second.ID, first.ID, text, err)
	}
}
