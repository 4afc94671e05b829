package docs

import (
	"go/build"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/internal/testutil/userdocs"
)

// arrows maps each package of the architecture's diagram to those that it points to.
type arrows map[string][]string

func drawnArrows(t *testing.T) arrows {
	t.Helper()
	diagram := regexp.MustCompile("(?m)^internal/cli -+> [^`]*").FindString(userdocs.Text(t, root, "docs/contributing/architecture.md")) // to the end of its block
	drawn := arrows{}
	for _, line := range regexp.MustCompile(`(?m)^([a-z/]+) -+> ([a-z/, ]+)$`).FindAllStringSubmatch(diagram, -1) {
		for to := range strings.SplitSeq(line[2], ", ") {
			if len(drawn[to]) > 0 || to == line[1] {
				t.Fatalf("%s -> %s does not point down", line[1], to)
			}
			drawn[line[1]], drawn[to] = append(drawn[line[1]], to), nil
		}
	}
	if len(drawn["internal/cli"]) == 0 {
		t.Fatal("docs/contributing/architecture.md has no diagram that starts at internal/cli")
	}
	return drawn
}

func (a arrows) lead(from, to string) bool {
	return slices.ContainsFunc(a[from], func(next string) bool { return next == to || a.lead(next, to) })
}

// importsOf returns the packages of this module that a package imports outside its tests.
func importsOf(t *testing.T, dir string) []string {
	t.Helper()
	pkg, err := build.ImportDir(filepath.Join(root, dir), 0)
	if err != nil {
		t.Fatal(err)
	}
	var own []string
	for _, path := range pkg.Imports {
		if name, ok := strings.CutPrefix(path, "github.com/talos-provision/provision/"); ok {
			own = append(own, name)
		}
	}
	return own
}

func TestEveryArrowOfTheArchitectureIsAnImport(t *testing.T) {
	t.Parallel()
	for from, targets := range drawnArrows(t) {
		imports := importsOf(t, from)
		for _, to := range targets {
			if !slices.Contains(imports, to) {
				t.Errorf("docs/contributing/architecture.md draws %s -> %s, which is not an import", from, to)
			}
		}
	}
}

// This includes imports through packages that the diagram omits.
func TestEveryDependencyFollowsTheArrowsOfTheArchitecture(t *testing.T) {
	t.Parallel()
	drawn := drawnArrows(t)
	for from := range drawn {
		seen := map[string]bool{}
		for queue := importsOf(t, from); len(queue) > 0; queue = queue[1:] {
			to := queue[0]
			_, isDrawn := drawn[to]
			switch {
			case seen[to]:
			case !isDrawn:
				queue = append(queue, importsOf(t, to)...)
			case !drawn.lead(from, to):
				t.Errorf("%s depends on %s, but no arrows of docs/contributing/architecture.md lead there", from, to)
			}
			seen[to] = true
		}
	}
}

// listPackages returns the folders with Go files in and below a folder of the module.
func listPackages(t *testing.T, folder string) []string {
	t.Helper()
	var packages []string
	err := fs.WalkDir(os.DirFS(root), folder, func(name string, _ fs.DirEntry, err error) error {
		if dir := filepath.Dir(name); strings.HasSuffix(name, ".go") && !slices.Contains(packages, dir) {
			packages = append(packages, dir)
		}
		return err
	})
	if err != nil || len(packages) == 0 {
		t.Fatalf("%s has %d packages: %v", folder, len(packages), err)
	}
	return packages
}

func TestAnAreaImportsOnlyWhatItsDocumentationAllows(t *testing.T) {
	t.Parallel()
	indented := regexp.MustCompile(`(?m)^//\t(.*)$`)
	for _, from := range listPackages(t, "internal") {
		area := "internal/" + strings.Split(from, "/")[1]
		allowed := area
		for _, line := range indented.FindAllStringSubmatch(userdocs.Text(t, root, area+"/doc.go"), -1) {
			allowed += " " + line[1]
		}
		for _, to := range importsOf(t, from) {
			if !slices.ContainsFunc(strings.Fields(allowed), func(top string) bool { return strings.HasPrefix(to+"/", top+"/") }) {
				t.Errorf("%s imports %s, which %s/doc.go does not allow", from, to, area)
			}
		}
	}
}

func TestTheTreeOfTheArchitectureHasEveryFolderOfTheController(t *testing.T) {
	t.Parallel()
	tree := strings.Split(userdocs.Text(t, root, "docs/contributing/architecture.md"), "```")[1]
	for _, top := range []string{"cmd", "internal", "provisioner"} {
		branch := regexp.MustCompile(`(?m)^` + top + `/.*\n( .*\n)*`).FindString(tree)
		for _, name := range listPackages(t, top) {
			below := strings.Split(name, "/")[1:]
			if slices.Contains(below, "internal") {
				t.Errorf("%s belongs in an area of internal/", name)
			}
			if len(below) > 0 && !strings.Contains(branch, " "+below[0]+"/") {
				t.Errorf("the tree in docs/contributing/architecture.md lacks %s/%s", top, below[0])
			}
		}
	}
}
