package versions_test

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
)

const flagsHeader = `# Derived from the Go modules of Talos and etcd. DO NOT EDIT.
# UPDATE=1 go test -run TestTheTableOfFlags ./provisioner/talos/versions
# LIST COMPONENT FLAG [NEW NAME OR TYPE]
`

func TestTheTableOfFlagsFollowsTheSources(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "downloads the sources of Talos and etcd")
	var want strings.Builder
	want.WriteString(flagsHeader)
	for _, minor := range []string{"1.13", "1.14"} {
		for _, flag := range readTalosFlags(t, minor).reserved.sorted() {
			fmt.Fprintf(&want, "talos-%s-reserves %s\n", minor, flag)
		}
	}
	etcd35, _ := readEtcdFlags(t, "etcd-3.6", "@v3.5.21") // that of Talos 1.10, which the lab does not run
	etcd36, types := readEtcdFlags(t, "etcd-3.6", "")
	etcd37, newTypes := readEtcdFlags(t, "talos-1.14", "")
	for _, flag := range etcd35.without(etcd36) {
		fmt.Fprintf(&want, "etcd-3.6-removes etcd %s\n", flag)
	}
	for _, flag := range etcd36.without(etcd37) {
		newName := strings.TrimPrefix(flag, "experimental-")
		if !etcd36[newName] || !etcd37[newName] {
			fmt.Fprintf(&want, "etcd-3.7-removes etcd %s\n", flag)
			continue
		}
		fmt.Fprintf(&want, "etcd-3.7-removes etcd %s %s\n", flag, newName)
		if !etcd35[newName] {
			fmt.Fprintf(&want, "etcd-3.6-adds etcd %s\n", newName)
		}
	}
	maps.Copy(types, newTypes)
	for _, flag := range slices.Sorted(maps.Keys(types)) {
		if types[flag] != "" && types[flag] != "String" {
			fmt.Fprintf(&want, "etcd-parses etcd %s %s\n", flag, types[flag])
		}
	}

	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile("flags.txt", []byte(want.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile("flags.txt")
	if diff := cmp.Diff(want.String(), string(got)); err != nil || diff != "" {
		t.Errorf("flags.txt differs from the sources (%v); UPDATE=1 writes it (-want +got):\n%s", err, diff)
	}
}

// Only the component knows which of the user's flags it refuses beside a new one of Talos. So a new flag fails this
// test until someone has read that source, and added any conflict to flags.go. e2e/cluster runs each on real Talos.
func TestEachFlagThatTalosBeginsToAddWasCheckedForConflicts(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "downloads the sources of Talos")
	checked := []string{
		"etcd feature-gates",
		"etcd listen-client-http-urls",
		"etcd tls-min-version",
		"etcd watch-progress-notify-interval",
		"kube-apiserver authentication-config", // only with a KubeAPIServerConfig, in which Talos' validation refuses its rivals
		"kube-controller-manager node-cidr-mask-size-ipv4",
		"kube-controller-manager node-cidr-mask-size-ipv6",
		"kube-controller-manager terminated-pod-gc-threshold",
		"kube-controller-manager use-service-account-credentials",
	}
	added := readTalosFlags(t, "1.14").added.without(readTalosFlags(t, "1.13").added)
	if diff := cmp.Diff(checked, added); diff != "" {
		t.Errorf("the flags that Talos 1.14 adds (-checked +added):\n%s", diff)
	}
}

type set map[string]bool

func (s set) sorted() []string { return slices.Sorted(maps.Keys(s)) }

func (s set) without(other set) []string {
	return slices.DeleteFunc(s.sorted(), func(item string) bool { return other[item] })
}

// talosFlags has each flag as "COMPONENT NAME".
type talosFlags struct{ added, reserved set }

// builders has the component of each function of Talos that builds arguments.
var builders = map[string]string{
	"manageAPIServer": "kube-apiserver", "NewControlPlaneAPIServerFinalController": "kube-apiserver",
	"manageControllerManager": "kube-controller-manager", "NewControlPlaneControllerManagerFinalController": "kube-controller-manager",
	"manageScheduler": "kube-scheduler", "NewControlPlaneSchedulerFinalController": "kube-scheduler",
	"argsForInit": "etcd", "argsForControlPlane": "etcd",
	"handleKubeAPIServerAuthorizationFlags": "kube-apiserver",
}

func readTalosFlags(t *testing.T, minor string) talosFlags {
	t.Helper()
	machined := filepath.Join(downloadModule(t, "talos-"+minor, "github.com/siderolabs/talos"), "internal/app/machined/pkg")
	flags := talosFlags{added: set{}, reserved: set{}}
	for name, file := range parseFiles(t, machined+"/controllers/k8s/control_plane_*.go", machined+"/controllers/k8s/kubelet_spec.go", machined+"/system/services/etcd.go") {
		for _, declaration := range file.Decls {
			function, isFunction := declaration.(*ast.FuncDecl)
			switch {
			case !isFunction:
			case name == "kubelet_spec.go":
				flags.read(function, "kubelet")
			case builders[function.Name.Name] != "":
				flags.read(function, builders[function.Name.Name])
			}
		}
	}
	for _, component := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd", "kubelet"} {
		if !slices.ContainsFunc(flags.reserved.sorted(), func(flag string) bool { return strings.HasPrefix(flag, component+" ") }) {
			t.Fatalf("found no reserved flag of %s in Talos %s: its source has moved", component, minor)
		}
	}
	return flags
}

// read finds the uses of Talos' package argsbuilder. For etcd, Talos passes the first map of arguments to WithDenyList.
func (flags talosFlags) read(function *ast.FuncDecl, component string) {
	ast.Inspect(function, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.CallExpr:
			if selected(node.Fun) == "Set" && stringOf(node.Args[0]) != "" {
				flags.added[component+" "+stringOf(node.Args[0])] = true
			}
		case *ast.CompositeLit:
			for _, element := range node.Elts {
				pair, isPair := element.(*ast.KeyValueExpr)
				if !isPair {
					continue
				}
				flag := component + " " + stringOf(pair.Key)
				isArgument := selected(node.Type) == "Args"
				if isArgument {
					flags.added[flag] = true
				}
				if selected(pair.Value) == "MergeDenied" || isArgument && component == "etcd" {
					flags.reserved[flag] = true
				}
			}
		}
		return true
	})
}

// readEtcdFlags finds calls such as fs.BoolVar(&value, "name", ...) and fs.Var(value, "name", ...).
func readEtcdFlags(t *testing.T, labModule, atVersion string) (flags set, types map[string]string) {
	t.Helper()
	server := downloadModule(t, labModule, "go.etcd.io/etcd/server/v3"+atVersion)
	flags, types = set{}, map[string]string{}
	for _, file := range parseFiles(t, server+"/embed/config.go", server+"/etcdmain/config.go") {
		ast.Inspect(file, func(node ast.Node) bool {
			call, isCall := node.(*ast.CallExpr)
			if isCall && strings.HasSuffix(selected(call.Fun), "Var") && len(call.Args) > 2 && stringOf(call.Args[1]) != "" {
				name := stringOf(call.Args[1])
				flags[name], types[name] = true, strings.TrimSuffix(selected(call.Fun), "Var")
			}
			return true
		})
	}
	if !flags["data-dir"] || !flags["config-file"] {
		t.Fatalf("found no flags in %s: its source has moved", server)
	}
	return flags, types
}

// downloadModule returns the folder of a module, in the version that a module of the lab requires, unless the path has one.
func downloadModule(t *testing.T, labModule, path string) string {
	t.Helper()
	folder := filepath.Join("../../../e2e/internal/taloslab/modules", labModule)
	output, err := exec.CommandContext(t.Context(), "go", "-C", folder, "mod", "download", "-json", path).Output()
	if err != nil {
		t.Fatalf("downloading %s for %s: %v: %s", path, labModule, err, output)
	}
	var module struct{ Dir string }
	if err := json.Unmarshal(output, &module); err != nil {
		t.Fatal(err)
	}
	return module.Dir
}

// parseFiles yields the files that match, without tests, by their base names.
func parseFiles(t *testing.T, patterns ...string) func(yield func(string, *ast.File) bool) {
	t.Helper()
	return func(yield func(string, *ast.File) bool) {
		for _, pattern := range patterns {
			paths, _ := filepath.Glob(pattern) // the callers notice a missing file
			for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
				file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
				if err != nil {
					t.Fatal(err)
				}
				if !yield(filepath.Base(path), file) {
					return
				}
			}
		}
	}
}

// selected returns "Args" for the expression argsbuilder.Args.
func selected(expression ast.Expr) string {
	if selector, is := expression.(*ast.SelectorExpr); is {
		return selector.Sel.Name
	}
	return ""
}

func stringOf(expression ast.Expr) string {
	literal, is := expression.(*ast.BasicLit)
	if !is {
		return ""
	}
	text, _ := strconv.Unquote(literal.Value) // a number is no name
	return text
}
