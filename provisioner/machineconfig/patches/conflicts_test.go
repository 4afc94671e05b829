package patches_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// refusalsInSource counts the errors that the method V1Alpha1ConflictValidate of each kind can return.
func refusalsInSource(t *testing.T) map[string]int {
	t.Helper()
	folder, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/siderolabs/talos/pkg/machinery").Output()
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(strings.TrimSpace(string(folder)) + "/config/types/*/*.go")
	counts := map[string]int{}
	for _, file := range files {
		source, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range source.Decls {
			method, is := declaration.(*ast.FuncDecl)
			if !is || method.Name.Name != "V1Alpha1ConflictValidate" {
				continue
			}
			kind := strings.TrimSuffix(method.Recv.List[0].Type.(*ast.StarExpr).X.(*ast.Ident).Name, "V1Alpha1") //nolint:forcetypeassert // a panic fails the test
			ast.Inspect(method, func(node ast.Node) bool {
				if r, is := node.(*ast.ReturnStmt); is {
					if name, is := r.Results[0].(*ast.Ident); !is || name.Name != "nil" {
						counts[kind]++
					}
				}
				return true
			})
		}
	}
	return counts
}

// eachKey sets one key below a value at a time, and calls visit with its path.
func eachKey(value reflect.Value, path string, visit func(path string)) {
	defer value.SetZero()
	switch kind := value.Kind(); {
	case kind == reflect.Pointer:
		value.Set(reflect.New(value.Type().Elem()))
		eachKey(value.Elem(), path, visit)
		return
	case kind == reflect.Struct && value.NumField() > 0:
		for i := range value.NumField() {
			if field := value.Type().Field(i); field.IsExported() {
				name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
				eachKey(value.Field(i), strings.Trim(path+"."+name, "."), visit)
			}
		}
		return
	case kind == reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		if item := value.Index(0); item.Kind() == reflect.Pointer {
			item.Set(reflect.New(item.Type().Elem()))
		} else if item.Kind() == reflect.String {
			item.SetString("192.0.2.1")
		}
	case kind == reflect.Map:
		value.Set(reflect.MakeMap(value.Type()))
		value.SetMapIndex(reflect.Zero(value.Type().Key()), reflect.Zero(value.Type().Elem()))
	case kind == reflect.String:
		value.SetString("x")
	case kind == reflect.Bool:
		value.SetBool(true)
	case value.CanInt():
		value.SetInt(1)
	}
	visit(path)
}

// Every key of v1alpha1 is tried beside every kind. The count from the source shows that this has reached each refusal.
func TestTheTableHasEveryConflictOfTalosAndNoOther(t *testing.T) {
	t.Parallel()
	const encrypted = "\nencryption: {provider: luks2, keys: [{nodeID: {}}]}"
	contents := map[string][]string{"VolumeConfig": {"name: STATE" + encrypted, "name: EPHEMERAL" + encrypted}, "ResolverConfig": {"hostDNS: {enabled: true}"}}
	rows := patches.Conflicts()
	used := make([]bool, len(rows))
	for kind, want := range refusalsInSource(t) {
		if kind == "SeccompProfileConfig" || kind == "KubeAuthenticationWebhookConfig" {
			continue // they stand beside their sections, and only refuse the same profile or flag twice
		}
		var messages []string
		for _, content := range append(contents[kind], "") {
			provider, err := configloader.NewFromBytes([]byte("apiVersion: v1alpha1\nkind: " + kind + "\n" + content))
			if err != nil {
				t.Fatal(err)
			}
			document, config := provider.Documents()[0].(container.V1Alpha1ConflictValidator), &v1alpha1.Config{} //nolint:forcetypeassert // a panic fails the test
			eachKey(reflect.ValueOf(config).Elem(), "", func(path string) {
				err := document.V1Alpha1ConflictValidate(config)
				if err == nil {
					return
				}
				messages = append(messages, err.Error())
				listed := false
				for i, row := range rows {
					if row.Kind == kind && row.Covers(path) {
						used[i], listed = true, true
					}
				}
				if !listed {
					t.Errorf("the table lacks %s for %s: %v", path, kind, err)
				}
			})
		}
		if slices.Sort(messages); len(slices.Compact(messages)) < want {
			t.Errorf("%s has %d refusals, and no key causes some of them: only %q", kind, want, messages)
		}
	}
	for i, row := range rows {
		if !used[i] {
			t.Errorf("Talos accepts %s beside %s", row.Key, row.Kind)
		}
	}
}
