package main

import (
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
)

// deepest limits how many aliases and embedded types are followed, because a type may embed a pointer to itself.
const deepest = 8

// id returns the key of a type in module.types. For a type of another module, there is no entry.
func (f file) id(x ast.Expr) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(x), "*"), "[")
	if pkg, name, qualified := strings.Cut(name, "."); qualified {
		return f.imports[pkg] + "." + name
	}
	return f.folder + "." + name
}

// describe returns the kind of a type, and its exported fields and methods. The kind of an interface names all its
// methods, because one more breaks those who implement it.
func (m *module) describe(id string, depth int) (kind string, members []string) {
	d, known := m.types[id]
	if !known || depth > deepest {
		return "", nil
	}
	if _, own := m.types[d.id(d.spec.Type)]; own && d.spec.Assign.IsValid() {
		return m.describe(d.id(d.spec.Type), depth+1)
	}
	switch t := d.spec.Type.(type) {
	case *ast.StructType:
		return "struct", slices.Concat(m.methods[id], m.members(d.file, t.Fields, true, depth))
	case *ast.InterfaceType:
		members = m.members(d.file, t.Methods, false, depth)
		var names []string
		for _, member := range members {
			name, _, _ := strings.Cut(member, "(")
			names = append(names, name)
		}
		slices.Sort(names)
		return "interface{" + strings.Join(slices.Compact(names), ", ") + "}", members
	}
	return d.text(d.spec.Type), m.methods[id]
}

func (m *module) members(f file, list *ast.FieldList, ofStruct bool, depth int) (all []string) {
	for _, field := range list.List {
		text := f.text(field.Type)
		for _, name := range field.Names {
			if name.IsExported() && ofStruct {
				all = append(all, name.Name+" "+text)
			} else if name.IsExported() {
				all = append(all, name.Name+strings.TrimPrefix(text, "func"))
			}
		}
		if field.Names == nil {
			id := f.id(field.Type)
			kind, promoted := m.describe(id, depth+1)
			all = append(all, promoted...)
			if name := path.Ext(id)[1:]; ast.IsExported(name) && (ofStruct || kind == "") {
				all = append(all, name+" "+text)
			}
		}
	}
	return all
}

var qualifier = regexp.MustCompile(`\b\w+\.`)

// text prints a type without the names of parameters and of the module's own packages.
func (f file) text(x ast.Expr) string {
	ast.Inspect(x, func(n ast.Node) bool {
		if t, ok := n.(*ast.FuncType); ok {
			unname(t.Params)
			unname(t.Results)
		}
		return true
	})
	return qualifier.ReplaceAllStringFunc(types.ExprString(x), func(q string) string {
		if f.imports[strings.TrimSuffix(q, ".")] != "" {
			return ""
		}
		return q
	})
}

func unname(list *ast.FieldList) {
	if list == nil {
		return
	}
	var fields []*ast.Field
	for _, field := range list.List {
		for range max(len(field.Names), 1) {
			fields = append(fields, &ast.Field{Type: field.Type})
		}
	}
	list.List = fields
}
