// Package racesplit divides the tests of one package between the two runs of `make e2e`, with and without the race detector.
package racesplit

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Select makes the listed tests run without the race detector (UNRACED=only), and all others with it (UNRACED=skip).
// TestMain calls it, and e2e/packages.sh looks for the call. One list decides both runs, so every test is in one of them,
// and a new test has the race detector. Flags would not do, because they count for all packages of a run.
// -run and -skip have priority. It is an error if a listed test does not exist.
func Select(unraced []string) error {
	flag.Parse()
	part := os.Getenv("UNRACED")
	if part == "" {
		return nil
	}
	name, known := map[string]string{"only": "test.run", "skip": "test.skip"}[part]
	if !known {
		return fmt.Errorf("UNRACED is %q: it can be only or skip", part)
	}
	if flag.Lookup(name).Value.String() != "" {
		return nil
	}
	pattern, err := buildPattern(unraced)
	if err != nil {
		return err
	}
	return flag.Set(name, pattern)
}

func buildPattern(tests []string) (string, error) {
	declared, err := DeclaredTests()
	if err != nil {
		return "", err
	}
	for _, name := range tests {
		if !slices.Contains(declared, name) {
			return "", fmt.Errorf("the list of unraced tests has %q, which does not exist: rename or remove it there", name)
		}
	}
	return "^(" + strings.Join(tests, "|") + ")$", nil
}

// DeclaredTests returns the names of the tests in the working directory.
func DeclaredTests() ([]string, error) {
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		return nil, err
	}
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing\.T\)`)
	var names []string
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, match := range declaration.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names, nil
}
