package main

import (
	_ "embed"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// unraced lists the tests that reach no go statement or lock beyond those that the others reach.
//
//go:embed testdata/unraced.txt
var unraced string

func unracedTests() []string { return regexp.MustCompile(`(?m)^Test\w+$`).FindAllString(unraced, -1) }

// unracedPattern matches the names of these tests.
func unracedPattern() string { return "^(" + strings.Join(unracedTests(), "|") + ")$" }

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

// Each test that the list does not know runs with the race detector, which takes several times as long.
func TestTheListOfUnracedTestsIsNotStale(t *testing.T) {
	t.Parallel()
	if os.Getenv("UNRACED_LIST") == "rewriting" {
		t.Skip("`make unraced` is about to replace the list")
	}
	const mostNewTests = 20
	tests := declaredTests(t)
	raced := regexp.MustCompile(`(?m)^# (\d+) other tests`).FindStringSubmatch(unraced)
	if raced == nil {
		t.Fatal("testdata/unraced.txt does not say how many tests it leaves out: run `make unraced`")
	}
	chosen, _ := strconv.Atoi(raced[1]) // it has only digits
	listed := unracedTests()
	if newer := len(tests) - len(listed) - chosen; newer > mostNewTests {
		t.Errorf("%d tests are newer than testdata/unraced.txt: run `make unraced`", newer)
	}
	for _, name := range listed {
		if !slices.Contains(tests, name) {
			t.Errorf("testdata/unraced.txt has %s, which no longer exists: rename or remove it there", name)
		}
	}
}

func declaredTests(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing\.T\)`)
	var names []string
	for _, file := range files {
		source, err := os.ReadFile(file) //nolint:gosec // a file of this package
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range declaration.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}
