// Command api fails if the module has lost or changed an exported Go name that a release had. released.txt lists
// these names. apidiff would need the release's source and all its dependencies, which a shallow clone lacks.
//
//	go run -C tools/api . -dir "$PWD" bmc inventory pxe provisioner            check
//	go run -C tools/api . -dir "$PWD" -record bmc inventory pxe provisioner    write the list for a release
package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

func main() {
	dir := flag.String("dir", ".", "folder of the module")
	list := flag.String("list", "released.txt", "file with the released names")
	record := flag.Bool("record", false, "write the names of the module into the list")
	flag.Parse()
	if err := run(*dir, *list, *record, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "api:", err)
		os.Exit(1)
	}
}

// run compares the packages below some folders of a module with a list, or writes the list.
func run(dir, list string, record bool, folders []string) error {
	today, err := exported(os.DirFS(dir), folders)
	if err != nil {
		return fmt.Errorf("read the module in %s: %w", dir, err)
	}
	if record {
		return os.WriteFile(list, []byte(strings.Join(today, "\n")+"\n"), 0o600)
	}
	released, err := os.ReadFile(list)
	if err != nil {
		return err
	}
	if gone := lost(strings.Split(strings.TrimSpace(string(released)), "\n"), today); len(gone) > 0 {
		return fmt.Errorf("these names were released, and are gone or changed:\n  %s\n"+
			"keep each of them working in its package's deprecated.go, and add a new interface instead of a method", strings.Join(gone, "\n  "))
	}
	return nil
}

// lost returns the released lines that are not among today's, which are sorted.
func lost(released, today []string) []string {
	return slices.DeleteFunc(slices.Clone(released), func(line string) bool {
		_, found := slices.BinarySearch(today, line)
		return found
	})
}
