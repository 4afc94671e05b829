package cli_test

import (
	_ "embed"
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/talos-provision/provision/internal/testutil/racesplit"
)

// unraced lists the tests that reach no go statement or lock beyond those that the others reach.
//
//go:embed testdata/unraced.txt
var unraced string

func unracedTests() []string { return regexp.MustCompile(`(?m)^[^#\n].*$`).FindAllString(unraced, -1) }

// Each test that the list does not know runs with the race detector, which takes several times as long.
func TestTheListOfUnracedTestsIsNotStale(t *testing.T) {
	t.Parallel()
	if os.Getenv("UNRACED_LIST") == "rewriting" {
		t.Skip("`make unraced` is about to replace the list")
	}
	const mostNewTests = 20
	tests, err := racesplit.DeclaredTests()
	if err != nil {
		t.Fatal(err)
	}
	raced := regexp.MustCompile(`(?m)^# (\d+) other tests`).FindStringSubmatch(unraced)
	if raced == nil {
		t.Fatal("testdata/unraced.txt does not say how many tests it leaves out: run `make unraced`")
	}
	chosen, _ := strconv.Atoi(raced[1]) // it has only digits
	listed := unracedTests()
	if newer := len(tests) - len(listed) - chosen; newer > mostNewTests {
		t.Errorf("%d tests are newer than testdata/unraced.txt: run `make unraced`", newer)
	}
}
