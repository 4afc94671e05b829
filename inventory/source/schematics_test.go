package source_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/source"
)

func withArg(arg string) string { return "customization: {extraKernelArgs: [" + arg + "]}\n" }

func hasArg(arg string) func(source.Generation) bool {
	return func(g source.Generation) bool {
		return slices.Equal(g.Tree.Nodes[0].Schematic.Customization.ExtraKernelArgs, []string{arg})
	}
}

func TestAChangeOfASchematicFileBesideTheFolderIsANewGeneration(t *testing.T) {
	t.Parallel()
	dir, kept := t.TempDir(), filepath.Join(t.TempDir(), "former")
	write(t, dir, map[string]string{"nodes/a/n1.yaml": "schematic: ../../configs/s.yaml\n", "configs/s.yaml": withArg("one")})
	started := func() (*source.Source, told) {
		return watching(t, filepath.Join(dir, "nodes"), func(o *source.DirectoryOptions) { o.Former = kept })
	}
	s, w := started()
	load(t, s)
	stop := start(t, s)
	looked(t, s)
	write(t, dir, map[string]string{"configs/s.yaml": withArg("two")})
	second := w.until(t, "the other argument", hasArg("two"))
	stop()
	if id, err := (source.DirectoryOptions{Path: second.Folder}).Digest(t.Context()); err != nil || id != second.ID {
		t.Errorf("the digest is %s (%v), and the generation %s", id, err, second.ID)
	}

	write(t, dir, map[string]string{"configs/s.yaml": "customisation: {}\n"})
	s, _ = started()
	if g := load(t, s); !g.Restored || !hasArg("two")(g) {
		t.Errorf("with a broken schematic it begins with %+v", g)
	}
}

func TestACommitNamesOnlySchematicFilesOfItsRepository(t *testing.T) {
	t.Parallel()
	host := t.TempDir()
	write(t, host, map[string]string{"s.yaml": "hunter2: x\n"})
	u := newUpstream(t)
	u.commit(t, map[string]string{"nodes/a/n1.yaml": "schematic: ../../s.yaml\n", "s.yaml": withArg("one")})
	s, _ := following(t, u, func(o *source.GitOptions) { o.Path = "nodes" })
	load(t, s)
	u.commit(t, map[string]string{"s.yaml": withArg("two")})
	for _, path := range []string{"", filepath.Join(host, "s.yaml"), strings.Repeat("../", 30) + filepath.Join(host, "s.yaml")} {
		if path != "" {
			u.commit(t, map[string]string{"nodes/a/n1.yaml": "schematic: " + path + "\n"})
		}
		g, refusal := load(t, s), s.Status().Refusal
		if !hasArg("two")(g) || (refusal != nil) != (path != "") || refusal != nil && strings.Contains(refusal.Findings.String(), "hunter2") {
			t.Errorf("with %q it has %+v, refused: %v", path, g.Tree.Nodes[0].Schematic, refusal)
		}
	}
}
