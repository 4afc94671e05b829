package reference

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

// declarations returns the declarations of one kind in a Go file, in order.
func declarations[T ast.Node](file string) ([]T, error) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
	if err != nil {
		return nil, fmt.Errorf("read the declarations: %w", err)
	}
	var all []T
	for node := range ast.Preorder(parsed) {
		if declaration, isKind := node.(T); isKind {
			all = append(all, declaration)
		}
	}
	return all, nil
}

// Constant is a string constant with the comment behind it.
type Constant struct {
	Name    string // in Go
	Value   string
	Comment string
}

// Constants returns the string constants of a type from a Go file, in order.
func Constants(file, typeName string) ([]Constant, error) {
	specs, err := declarations[*ast.ValueSpec](file)
	if err != nil {
		return nil, err
	}
	var all []Constant
	for _, spec := range specs {
		if of, named := spec.Type.(*ast.Ident); !named || of.Name != typeName || len(spec.Values) != 1 {
			continue
		}
		if value, isText := textOf(spec.Values[0]); isText {
			all = append(all, Constant{spec.Names[0].Name, value, strings.TrimSpace(spec.Comment.Text())})
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s declares no string constants of the type %s: has the type moved?", file, typeName)
	}
	return all, nil
}

// Texts returns a map of a Go file that has constants as keys. A value is a text, or a struct that begins with one.
func Texts(file, variable string) (map[string]string, error) {
	specs, err := declarations[*ast.ValueSpec](file)
	if err != nil {
		return nil, err
	}
	values := map[string]ast.Expr{}
	for _, spec := range specs {
		if len(spec.Values) == 1 {
			values[spec.Names[0].Name] = spec.Values[0]
		}
	}
	table, found := values[variable].(*ast.CompositeLit)
	if !found {
		return nil, fmt.Errorf("%s declares no map %s: has it moved?", file, variable)
	}
	all := map[string]string{}
	for _, element := range table.Elts {
		pair, isPair := element.(*ast.KeyValueExpr)
		if !isPair {
			return nil, fmt.Errorf("%s of %s is not a map", variable, file)
		}
		name := types.ExprString(pair.Key)
		text, isText := evaluateText(pair.Value, values)
		if !isText {
			return nil, fmt.Errorf("cannot read %s[%s] in %s: use only literals and constants of that file", variable, name, file)
		}
		all[name] = text
	}
	return all, nil
}

// evaluateText returns the value of a sum of literals and named values, or false if any part is something else.
func evaluateText(expr ast.Expr, values map[string]ast.Expr) (string, bool) {
	switch e := expr.(type) {
	case *ast.Ident:
		return evaluateText(values[e.Name], values)
	case *ast.BinaryExpr:
		left, hasLeft := evaluateText(e.X, values)
		right, hasRight := evaluateText(e.Y, values)
		return left + right, hasLeft && hasRight
	case *ast.CompositeLit:
		if len(e.Elts) > 0 {
			return evaluateText(e.Elts[0], values)
		}
	}
	return textOf(expr)
}

// textOf returns the value of a string literal, or false for any other expression.
func textOf(expr ast.Expr) (string, bool) {
	literal, isLiteral := expr.(*ast.BasicLit)
	if !isLiteral {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
}

// Field is a key of a JSON object.
type Field struct {
	Key      string
	Type     string
	Optional bool
	Comment  string
}

// Fields returns the JSON keys of a struct from a Go file, in order.
func Fields(file, typeName string) ([]Field, error) {
	specs, err := declarations[*ast.TypeSpec](file)
	if err != nil {
		return nil, err
	}
	var all []Field
	for _, spec := range specs {
		declared, isStruct := spec.Type.(*ast.StructType)
		if !isStruct || spec.Name.Name != typeName {
			continue
		}
		for _, field := range declared.Fields.List {
			if field.Tag != nil {
				all = append(all, jsonField(field))
			}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s declares no struct %s with JSON keys: has it moved?", file, typeName)
	}
	return all, nil
}

func jsonField(field *ast.Field) Field {
	tag, _ := strconv.Unquote(field.Tag.Value)
	key, options, _ := strings.Cut(reflect.StructTag(tag).Get("json"), ",")
	text := cmp.Or(field.Doc.Text(), field.Comment.Text())
	return Field{Key: key, Type: jsonType(field.Type), Optional: strings.HasPrefix(options, "omit"), Comment: oneLine(text)}
}

// jsonType describes the type of a value in JSON.
func jsonType(expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.StarExpr:
		return jsonType(e.X)
	case *ast.ArrayType:
		return "list"
	case *ast.SelectorExpr:
		if e.Sel.Name == "Time" {
			return "time"
		}
	case *ast.Ident:
		switch e.Name {
		case "string":
			return "text"
		case "bool":
			return "boolean"
		case "int", "int64", "uint64":
			return "number"
		}
	}
	return "object"
}

// oneLine returns a text as a cell of a Markdown table.
func oneLine(text string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "|", `\|`)
}

var invariants = regexp.MustCompile(` \(I\d+(, I\d+)*\)`)

// withoutInvariants removes the codes of invariants, which mean nothing to users.
func withoutInvariants(text string) string { return invariants.ReplaceAllString(text, "") }
