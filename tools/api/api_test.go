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
	released, err := exported(moduleWith(release), []string{"lib"})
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
		today, err := exported(moduleWith(strings.NewReplacer(tt.edits...).Replace(release)), []string{"lib"})
		if got := strings.Join(lost(released, today), "\n"); err != nil || got != tt.want {
			t.Errorf("%s: lost %q, want %q (%v)", name, got, tt.want, err)
		}
	}
}

func TestARecordedListPassesUntilANameIsLost(t *testing.T) {
	dir, folders := t.TempDir(), []string{"lib"}
	list := filepath.Join(dir, "released.txt")
	if err := os.CopyFS(dir, moduleWith(release)); err != nil {
		t.Fatal(err)
	}
	for _, record := range []bool{true, false} {
		if err := run(dir, list, record, folders); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(dir, "lib/lib.go")); err != nil {
		t.Fatal(err)
	}
	if err := run(dir, list, false, folders); err == nil || !strings.Contains(err.Error(), "lib: const Port") {
		t.Errorf("the check ends with %v", err)
	}
}
