package preflight

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// harmful are the methods of the clients for BMCs and Talos that need a permit.
var harmful = []string{"Arm", "PowerOff", "PowerOffGracefully", "PowerCycle", "Restart", "ResetAndReboot", "Reset", "ResetVolumes", "EtcdRemove", "Bootstrap", "EtcdRecover", "WipeVolumes", "WipeDisks", "ResetDataDisks"}

// The clients are released, so their methods cannot take a permit. This test keeps new code from calling
// them past the packages that do.
func TestI15NoCodeHarmsAMachineWithoutAPermit(t *testing.T) {
	t.Parallel()
	allowed := []string{
		"provisioner/talos", "provisioner/safety/power", "provisioner/safety/preflight",
		"provisioner/job/rollout/rescue.go", // its interface leads to cluster.nodeBMCs, which asks the preflight
	}
	const root = "../../../"
	guarded := 0
	visit := func(path string, _ fs.DirEntry, err error) error {
		exempt := slices.ContainsFunc(allowed, func(prefix string) bool { return strings.HasPrefix(path, root+prefix) })
		if err != nil || exempt || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			call, _ := node.(*ast.CallExpr)
			if call == nil || len(call.Args) == 0 || !strings.Contains(types.ExprString(call.Args[0]), "ctx") {
				continue
			}
			if method, _ := call.Fun.(*ast.SelectorExpr); method == nil || !slices.Contains(harmful, method.Sel.Name) {
				continue
			}
			if guarded++; !strings.Contains(types.ExprString(call), "permit") {
				t.Errorf("%s: %s has no permit", files.Position(call.Pos()), types.ExprString(call))
			}
		}
		return nil
	}
	for _, folder := range []string{"provisioner", "internal", "cmd/provision"} {
		if err := filepath.WalkDir(root+folder, visit); err != nil {
			t.Fatal(err)
		}
	}
	if guarded == 0 {
		t.Error("no call was found")
	}
}
