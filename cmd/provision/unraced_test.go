package main

import (
	_ "embed"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

// unraced lists the fleet tests that reach no go statement or lock beyond those that the others reach.
//
//go:embed testdata/unraced.txt
var unraced string

// unracedPattern matches the names of these tests.
func unracedPattern() string {
	return "^(" + strings.Join(regexp.MustCompile(`(?m)^Test\w+$`).FindAllString(unraced, -1), "|") + ")$"
}

// splitTests lets the Makefile run the listed tests alone (UNRACED=only), and all others (UNRACED=skip).
// One pattern decides both, so every test is in one of the two runs, and a new one has the race detector.
// Flags would not do: they count for all packages of a run. -run and -skip have priority.
// A run without fleet tests has nothing to divide.
func splitTests() error {
	flag.Parse()
	part := os.Getenv("UNRACED")
	name, known := map[string]string{"only": "test.run", "skip": "test.skip"}[part]
	switch {
	case !known && part != "":
		return fmt.Errorf("UNRACED is %q: it can be only or skip", part)
	case !known || needs.NoFleets() || flag.Lookup(name).Value.String() != "":
		return nil
	}
	return flag.Set(name, unracedPattern())
}

func TestATestThatIsNotListedKeepsTheRaceDetector(t *testing.T) {
	t.Parallel()
	listed := regexp.MustCompile(unracedPattern())
	for line := range strings.Lines(unraced) {
		name := strings.TrimSpace(line)
		if !strings.HasPrefix(name, "#") && (!listed.MatchString(name) || listed.MatchString(name+"Again")) {
			t.Errorf("the line %q of testdata/unraced.txt does not select exactly one test", name)
		}
	}
}
