package reference

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// limits are the constants behind the rows of docs/reference/limits.md, in their order.
var limits = []struct {
	file, name string
	show       func(int64) string
}{
	{"inventory/walk.go", "maxFiles", number},
	{"internal/input/limits.go", "maxInventory", size},
	{"inventory/hostlist.go", "maxHosts", number},
	{"inventory/sheet/sheet.go", "MaxBytes", size},
	{"inventory/sheet/sheet.go", "maxRows", number},
	{"inventory/source/digest.go", "maxEntries", number},
	{"inventory/source/source.go", "DefaultMaxBytesOfFolder", size},
	{"inventory/source/source.go", "DefaultMaxBytes", size},
	{"internal/input/limits.go", "MaxConfig", size},
	{"internal/input/limits.go", "maxDepth", number},
	{"internal/input/limits.go", "maxValues", number},
	{"internal/input/limits.go", "maxDocuments", number},
	{"internal/input/limits.go", "maxKeys", number},
	{"internal/input/limits.go", "maxItems", number},
	{"internal/input/limits.go", "maxMarks", number},
	{"internal/input/limits.go", "maxAliased", number},
	{"internal/input/limits.go", "maxManifests", size},
	{"internal/input/limits.go", "maxManifestValues", number},
	{"internal/input/limits.go", "maxManifestDepth", number},
	{"internal/input/limits.go", "maxManifestDocuments", number},
	{"provisioner/machineconfig/limits_patch.go", "maxPatches", number},
	{"provisioner/machineconfig/limits_patch.go", "maxCopies", number},
	{"provisioner/machineconfig/budget.go", "maxFilling", duration},
	{"provisioner/machineconfig/budget_costs.go", "maxMade", size},
	{"provisioner/web/call.go", "maxBody", size},
	{"provisioner/web/stream.go", "maxStreams", number},
	{"provisioner/web/limit.go", "loginPause", duration},
	{"inventory/finding_limit.go", "maxPerFile", number},
	{"internal/secret/command.go", "maxOutput", size},
	{"bmc/transport.go", "maxBody", size},
	{"bmc/system.go", "maxMembers", number},
	{"provisioner/api/client/client.go", "maxAnswer", size},
	{"provisioner/web/limit.go", "loginBurst", number},
	{"provisioner/web/session.go", "maxSessions", number},
	{"provisioner/state/store/history.go", "historyLength", number},
	{"provisioner/state/store/unknown.go", "maxUnknown", number},
	{"provisioner/safety/hooks/program.go", "maxLines", number},
}

func number(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

func size(n int64) string {
	if n >= 1<<30 {
		return fmt.Sprintf("%d GiB", n>>30)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}

func duration(n int64) string { return fmt.Sprintf("%.0f s", time.Duration(n).Seconds()) }

func TestThePageOfLimitsSaysWhatTheCodeSays(t *testing.T) {
	t.Parallel()
	const root = "../../.."
	page, err := os.ReadFile(filepath.Join(root, "docs/reference/limits.md"))
	if err != nil {
		t.Fatal(err)
	}
	var rows []string
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, "| ") && !strings.Contains(line, "| Limit |") && !strings.HasPrefix(line, "| ---") {
			rows = append(rows, line)
		}
	}
	if len(rows) != len(limits) {
		t.Fatalf("the page has %d limits, and the test knows %d", len(rows), len(limits))
	}
	for i, l := range limits {
		want := l.show(constantOf(t, filepath.Join(root, l.file), l.name))
		if cells := strings.Split(rows[i], "|"); strings.TrimSpace(cells[2]) != want {
			t.Errorf("%s of %s is %s, and the page says: %s", l.name, l.file, want, rows[i])
		}
	}
}

// constantOf computes a constant that is made of numbers and units of time.
func constantOf(t *testing.T, file, name string) int64 {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var text string
	ast.Inspect(parsed, func(node ast.Node) bool {
		if spec, ok := node.(*ast.ValueSpec); ok && spec.Names[0].Name == name && len(spec.Values) == 1 {
			text = types.ExprString(spec.Values[0])
		}
		return true
	})
	text = strings.ReplaceAll(text, "time.Second", fmt.Sprint(int64(time.Second)))
	value, err := types.Eval(token.NewFileSet(), nil, token.NoPos, text)
	if err != nil {
		t.Fatalf("%s of %s is %q: %v", name, file, text, err)
	}
	n, exact := constant.Int64Val(value.Value)
	if !exact {
		t.Fatalf("%s of %s is %q, which is no whole number", name, file, text)
	}
	return n
}
