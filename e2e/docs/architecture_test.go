package docs

import (
	"go/build"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/userdocs"
)

const architecture = "docs/contributing/architecture.md"

// floors has the floor of each folder of the program.
type floors map[string]int

// readFloors reads the table of the architecture page, so that the page cannot differ from what is checked.
func readFloors(t *testing.T) floors {
	t.Helper()

	rows := regexp.MustCompile("(?m)^\\| (\\d+) \\| `([a-z/]+)` \\|").FindAllStringSubmatch(userdocs.Text(t, root, architecture), -1)

	table := floors{}
	for _, row := range rows {
		table[row[2]], _ = strconv.Atoi(row[1]) // it has only digits
	}

	return table
}

// folderOf returns the folder of the table that has a package, or "".
func (f floors) folderOf(pkg string) string {
	for ; pkg != "."; pkg = path.Dir(pkg) {
		if _, isListed := f[pkg]; isListed {
			return pkg
		}
	}

	return ""
}

func (f floors) mayImport(importer, imported string) bool {
	if strings.HasPrefix(importer, "provisioner/job/install") && strings.HasPrefix(imported, "provisioner/job/rollout") {
		return false
	}

	from, to := f.folderOf(importer), f.folderOf(imported)

	return to != "" && (from == to || f[to] < f[from])
}

// listProgramPackages returns the packages of provision by their folders. Fakes such as redfishtest are not among them.
func listProgramPackages(t *testing.T) map[string]*build.Package {
	t.Helper()

	packages := map[string]*build.Package{}

	for _, top := range []string{"bmc", "cmd/provision", "internal", "inventory", "provisioner", "pxe"} {
		err := fs.WalkDir(os.DirFS(root), top, func(name string, _ fs.DirEntry, err error) error {
			dir := path.Dir(name)
			if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(dir, "test") || packages[dir] != nil {
				return err
			}

			packages[dir], err = build.ImportDir(filepath.Join(root, dir), 0)

			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	return packages
}

func TestAPackageImportsOnlyItsOwnFolderAndLowerFloors(t *testing.T) {
	t.Parallel()

	table := readFloors(t)

	for dir, pkg := range listProgramPackages(t) {
		if table.folderOf(dir) == "" {
			t.Errorf("%s is in no folder of the table in %s", dir, architecture)
		}

		for _, imported := range pkg.Imports {
			imported, isOurs := strings.CutPrefix(imported, "github.com/talos-provision/provision/")
			if isOurs && !table.mayImport(dir, imported) {
				t.Errorf("%s imports %s, which is not below it in %s", dir, imported, architecture)
			}
		}
	}
}
