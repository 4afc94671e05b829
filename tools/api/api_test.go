package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

const release = `package lib
const Port = 1
func Open(name string) error { return nil }
type Options struct{ Name string; secret int }
func (o *Options) Check() bool { return true }
type Store interface{ Get() int }
`

func moduleWith(source string) fstest.MapFS {
	return fstest.MapFS{
		"go.mod":                    {Data: []byte("module example.com/m\n")},
		"lib/lib.go":                {Data: []byte(source)},
		"lib/internal/moved/new.go": {Data: []byte("package moved\ntype Store interface{ Get() int }\n")},
	}
}

func TestOnlyAChangeThatBreaksAnImporterIsReported(t *testing.T) {
	released, err := exported(moduleWith(release))
	if err != nil || len(released) != 7 {
		t.Fatalf("the release has %q, %v", released, err)
	}
	for name, tt := range map[string]struct {
		edits []string
		want  string
	}{
		"a renamed parameter":   {[]string{"name string", "path string"}, ""},
		"a new field":           {[]string{"secret int", "Size int"}, ""},
		"an embedded field":     {[]string{"Name string; secret int }", "base }; type base struct{ Name string }"}, ""},
		"an alias":              {[]string{"interface{ Get() int }", "= moved.Store", "package lib", `package lib; import "example.com/m/lib/internal/moved"`}, ""},
		"a removed constant":    {[]string{"Port", "port"}, "lib: const Port"},
		"another parameter":     {[]string{"name string", "name string, mode int"}, "lib: func Open(string) error"},
		"another field type":    {[]string{"Name string", "Name []byte"}, "lib: member Options.Name string"},
		"a removed method":      {[]string{"Check", "check"}, "lib: member Options.Check() bool"},
		"an interface's growth": {[]string{"Get() int", "Get() int; Put()"}, "lib: type Store interface{Get}"},
	} {
		today, err := exported(moduleWith(strings.NewReplacer(tt.edits...).Replace(release)))
		if got := strings.Join(subtract(released, today), "\n"); err != nil || got != tt.want {
			t.Errorf("%s: lost %q, want %q (%v)", name, got, tt.want, err)
		}
	}
}

// writeModule writes a module, the list of the release, and a list of added names into one folder.
func writeModule(t *testing.T, source, added string) string {
	t.Helper()
	released, err := exported(moduleWith(release))
	if err != nil {
		t.Fatal(err)
	}
	files := moduleWith(source)
	files[releasedFile] = &fstest.MapFile{Data: []byte(strings.Join(released, "\n"))}
	files[addedFile] = &fstest.MapFile{Data: []byte(added)}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestANewNameFailsUntilItIsRecordedWithAReason(t *testing.T) {
	const grown, name = release + "const Size = 2", "lib: const Size"
	for title, tt := range map[string]struct{ source, added, failsWith string }{
		"a private name":          {source: release + "const size = 2"},
		"a new name":              {source: grown, failsWith: name},
		"a new method":            {source: release + "func (Options) Print() {}", failsWith: "Options.Print()"},
		"with a reason":           {source: grown, added: "# Callers allocate the buffer.\n" + name},
		"without a reason":        {source: grown, added: name, failsWith: "added.txt:1"},
		"with an empty reason":    {source: grown, added: "#\n" + name, failsWith: "added.txt:2"},
		"with another's reason":   {source: grown, added: "# A reason.\n\n" + name, failsWith: "added.txt:3"},
		"recorded, but not added": {source: release, added: "# A reason.\n" + name, failsWith: name},
	} {
		dir := writeModule(t, tt.source, tt.added)
		err := run(dir, dir, false)
		if (err == nil) != (tt.failsWith == "") || err != nil && !strings.Contains(err.Error(), tt.failsWith) {
			t.Errorf("%s: the check ends with %v, want %q", title, err, tt.failsWith)
		}
	}
}

func TestARecordedListPassesUntilANameIsLost(t *testing.T) {
	dir := writeModule(t, release+"const Size = 2", "# A reason.\nlib: const Size")
	for _, record := range []bool{true, false} {
		if err := run(dir, dir, record); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "lib/lib.go"), []byte(release), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, record := range []bool{true, false} {
		if err := run(dir, dir, record); err == nil || !strings.Contains(err.Error(), "gone or changed:\n  lib: const Size") {
			t.Errorf("the check ends with %v", err)
		}
	}
}
