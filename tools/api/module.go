package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// module has the declarations of a module's packages. They are only parsed, which takes a fraction of a second.
type module struct {
	path    string
	lines   []string            // of functions, constants and variables
	types   map[string]declared // by folder.Name
	methods map[string][]string // the same
}

// file has the folder of a source file, and the folders of the module's own packages that it imports.
type file struct {
	folder  string
	imports map[string]string
}

type declared struct {
	file
	spec *ast.TypeSpec
}

// exported returns a sorted line for each exported name of the importable packages. The lines stay
// the same if a parameter is renamed, if a type moves and leaves an alias, or if a member moves into an embedded type.
func exported(files fs.FS) ([]string, error) {
	mod, err := fs.ReadFile(files, "go.mod")
	if err != nil {
		return nil, err
	}
	name := regexp.MustCompile(`(?m)^module (\S+)`).FindSubmatch(mod)
	if name == nil {
		return nil, errors.New("go.mod names no module")
	}
	m := module{path: string(name[1]), types: map[string]declared{}, methods: map[string][]string{}}
	if err := m.read(files); err != nil {
		return nil, err
	}
	for id, d := range m.types {
		if name := d.spec.Name; name.IsExported() {
			kind, members := m.describe(id, 0)
			m.lines = append(m.lines, fmt.Sprintf("%s: type %s %s", d.folder, name, kind))
			for _, member := range members {
				m.lines = append(m.lines, fmt.Sprintf("%s: member %s.%s", d.folder, name, member))
			}
		}
	}
	slices.Sort(m.lines)
	return slices.DeleteFunc(slices.Compact(m.lines), func(line string) bool {
		folder, _, _ := strings.Cut(line, ":")
		return slices.Contains(strings.Split(folder, "/"), "internal")
	}), nil
}

// read parses the files that are compiled for Linux, which has all of the API.
func (m *module) read(files fs.FS) error {
	linux := build.Default
	linux.GOOS, linux.GOARCH, linux.JoinPath = "linux", "amd64", path.Join
	linux.OpenFile = func(name string) (io.ReadCloser, error) { return files.Open(name) }
	return fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := entry.Name()
		if entry.IsDir() && name != "." && (base == "testdata" || base == "vendor" || base[0] == '.') {
			return fs.SkipDir
		}
		if !strings.HasSuffix(base, ".go") || strings.HasSuffix(base, "_test.go") {
			return nil
		}
		if used, err := linux.MatchFile(path.Dir(name), base); !used {
			return err
		}
		text, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		source, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err == nil && source.Name.Name != "main" {
			m.add(path.Dir(name), source)
		}
		return err
	})
}

func (m *module) add(folder string, source *ast.File) {
	f := file{folder, map[string]string{}}
	for _, i := range source.Imports {
		if imported, own := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), m.path+"/"); own && i.Name != nil {
			f.imports[i.Name.Name] = imported
		} else if own {
			f.imports[path.Base(imported)] = imported
		}
	}
	for _, d := range source.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			m.addFunc(f, d)
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				m.addSpec(f, d.Tok, spec)
			}
		}
	}
}

func (m *module) addFunc(f file, d *ast.FuncDecl) {
	if !d.Name.IsExported() {
		return
	}
	text := d.Name.Name + strings.TrimPrefix(f.text(d.Type), "func")
	if d.Recv == nil {
		m.lines = append(m.lines, f.folder+": func "+text)
		return
	}
	id := f.id(d.Recv.List[0].Type)
	m.methods[id] = append(m.methods[id], text)
}

func (m *module) addSpec(f file, kind token.Token, spec ast.Spec) {
	switch spec := spec.(type) {
	case *ast.TypeSpec:
		m.types[f.folder+"."+spec.Name.Name] = declared{f, spec}
	case *ast.ValueSpec:
		for _, name := range spec.Names {
			if name.IsExported() {
				m.lines = append(m.lines, fmt.Sprintf("%s: %s %s", f.folder, kind, name))
			}
		}
	}
}
