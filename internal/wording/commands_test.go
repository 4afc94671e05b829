package wording_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

const repositoryRoot = "../.."

var (
	// commandWithValue matches a format in which a value follows the program, before the command ends.
	commandWithValue = regexp.MustCompile(
		"(^|`|[&|] )(kubectl|talosctl|git (-C|add|checkout|clone|commit|pull|push|restore|revert|rm)) [^`&|]*%")
)

// A name may come from a tenant of the cluster, and the command is pasted into the shell of its administrator.
func TestNoValueEntersACommandOfAnotherProgramUnquoted(t *testing.T) {
	t.Parallel()

	for _, path := range listSources(t, "cmd/provision", "provisioner", "internal", "inventory", "bmc", "pxe") {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join(repositoryRoot, path), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		ast.Inspect(file, func(node ast.Node) bool {
			command := commandWithValue.FindString(convertToFormat(node))
			if command != "" {
				t.Errorf("%s:%d: build %q with wording.Command", path, files.Position(node.Pos()).Line, command)
			}

			return command == ""
		})
	}
}

func listSources(t *testing.T, folders ...string) (paths []string) {
	t.Helper()

	collect := func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			paths = append(paths, path)
		}

		return err
	}

	for _, folder := range folders {
		if err := fs.WalkDir(os.DirFS(repositoryRoot), folder, collect); err != nil {
			t.Fatal(err)
		}
	}

	return paths
}

// convertToFormat returns the text of a literal or a concatenation, with %s for everything else.
func convertToFormat(node ast.Node) string {
	switch n := node.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(n.Value) // a number has no text
		return text
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			return convertToFormat(n.X) + convertToFormat(n.Y)
		}
	}

	return "%s"
}
