// Command api fails if the exported Go names of the module differ from the recorded ones. released.txt lists the names of
// the last release, and added.txt those that were added since, each below its reason. apidiff would need the release's
// source and all its dependencies, which a shallow clone lacks.
//
//	go run -C tools/api . -dir "$PWD"            check
//	go run -C tools/api . -dir "$PWD" -record    write both lists for a release
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	releasedFile = "released.txt"
	addedFile    = "added.txt"
)

func main() {
	dir := flag.String("dir", ".", "folder of the module")
	record := flag.Bool("record", false, "after a passed check, record the added names as released")
	flag.Parse()
	if err := run(*dir, ".", *record); err != nil {
		fmt.Fprintln(os.Stderr, "api:", err)
		os.Exit(1)
	}
}

// run compares the importable packages of a module with the lists in a folder.
func run(dir, lists string, record bool) error {
	today, err := exported(os.DirFS(dir))
	if err != nil {
		return fmt.Errorf("read the module in %s: %w", dir, err)
	}
	released, err := os.ReadFile(filepath.Join(lists, releasedFile))
	if err != nil {
		return err
	}
	added, err := readAdded(filepath.Join(lists, addedFile))
	if err != nil {
		return err
	}
	err = compare(strings.Split(strings.TrimSpace(string(released)), "\n"), added, today)
	if err != nil || !record {
		return err
	}
	if err := os.WriteFile(filepath.Join(lists, releasedFile), []byte(strings.Join(today, "\n")+"\n"), 0o600); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(lists, addedFile), nil, 0o600)
}

// readAdded reads paragraphs of names. Each paragraph begins with a comment that gives the reason.
func readAdded(file string) ([]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var names []string
	hasReason := false
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch {
		case line == "":
			hasReason = false
		case strings.HasPrefix(line, "#"):
			hasReason = hasReason || line != "#"
		case !hasReason:
			return nil, fmt.Errorf("%s:%d: say in a line with # above it why a user of the library needs %s", file, i+1, line)
		default:
			names = append(names, line)
		}
	}
	return names, nil
}

func compare(released, added, today []string) error {
	return errors.Join(
		refuse(subtract(released, today), "were released, and are gone or changed",
			"keep each of them working in its package's deprecated.go; a new method belongs in an interface below internal/"),
		refuse(subtract(today, slices.Concat(released, added)), "are new in importable packages",
			"unexport them, move them below internal/, or copy the lines to tools/api/added.txt, below a comment that says why a user of the library needs them"),
		refuse(subtract(added, today), "are in tools/api/added.txt, but not in the code", "remove them from that file"),
	)
}

func refuse(names []string, problem, remedy string) error {
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("these names %s:\n  %s\n%s", problem, strings.Join(names, "\n  "), remedy)
}

// subtract returns the lines that are not among the others.
func subtract(lines, others []string) []string {
	others = slices.Sorted(slices.Values(others))
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		_, found := slices.BinarySearch(others, line)
		return found
	})
}
