// Package docs proves that the commands in the documentation work. Every command of a block is
// executed in an environment for its page, or proven in another way that a table of rules names.
// The tests of cmd/provision/cli parse every command line, and load the snippets.
package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/shown"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// root is the path from this package to the repository.
const root = "../.."

// tally counts how commands were proven.
type tally struct {
	mutex sync.Mutex
	count map[string]int
}

func (c *tally) add(name string) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.count[name]++
}

// Every command of a block has a rule. If the rule names another test or an excuse, that must exist.
func TestEveryCommandOfTheDocumentationHasAProof(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	unproven := strings.Join(strings.Fields(userdocs.Text(t, root, "docs/contributing/coverage.md")), " ")
	tests := testNames(t)
	for _, page := range userdocs.Pages(t, root) {
		for _, s := range userdocs.Snippets(t, root, page) {
			for _, c := range userdocs.Commands(s) {
				r, ok := ruleFor(c)
				by := r.by
				if strings.HasPrefix(by, "$") {
					by = r.match.ReplaceAllString(c.Text, by)
				}
				switch {
				case !ok:
					t.Errorf("%s:%d: no rule says how this is proven: %s", c.Page, c.Line, c.Text)
				case r.way == elsewhere && !hasPrefix(tests, by):
					t.Errorf("%s:%d: %s, which is to prove it, is not there", c.Page, c.Line, by)
				case r.way == excused && !strings.Contains(unproven, by):
					t.Errorf("%s:%d: docs/contributing/coverage.md does not say %q", c.Page, c.Line, by)
				}
			}
		}
	}
}

// Every command of a block is executed in the environment of its page, in the page's order, unless
// its rule proves it in another way.
func TestEveryCommandOfTheDocumentationWorks(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "provisions a fleet for each page")
	for _, program := range []string{"bash", "curl", "dnsmasq", "jq", "wget"} {
		needs.Program(t, program)
	}
	proven := &tally{count: map[string]int{}}
	t.Cleanup(func() {
		t.Logf("executed: %d (of them by stand-ins: %d), by other tests: %d, excused: %d",
			proven.count[string(executed)], proven.count["stood in"], proven.count[string(elsewhere)], proven.count[string(excused)])
	})
	for _, page := range userdocs.Pages(t, root) {
		byScope := map[string][]userdocs.Command{}
		for _, s := range userdocs.Snippets(t, root, page) {
			for _, c := range userdocs.Commands(s) {
				if r, _ := ruleFor(c); r.way == executed {
					byScope[scopeOf(s)] = append(byScope[scopeOf(s)], c)
				} else {
					proven.add(string(r.way))
				}
			}
		}
		for scope, todo := range byScope {
			t.Run(scope, func(t *testing.T) {
				t.Parallel()
				executeAll(t, scope, todo, proven)
			})
		}
	}
}

// executeAll executes the commands of a page in their own environment.
func executeAll(t *testing.T, scope string, todo []userdocs.Command, proven *tally) {
	t.Helper()
	w := newWorld(t, scope)
	for _, c := range todo {
		r, _ := ruleFor(c)
		began := time.Now()
		w.execute(c, r, proven)
		if took := time.Since(began); took > time.Second {
			t.Logf("%s:%d took %s", c.Page, c.Line, took.Round(100*time.Millisecond))
		}
	}
	w.shell("[ ! -e fleetsim.pid ] || kill $(cat fleetsim.pid)")
	// The daemon must have left the state before its folder is removed.
	w.shell("[ ! -e daemon.pid ] || { kill $(cat daemon.pid) && while grep -qs '^State:.[^Z]' /proc/$(cat daemon.pid)/status; do sleep 0.1; done; }")
}

// execute runs one command as its rule says, and checks the result.
func (w *world) execute(c userdocs.Command, r rule, proven *tally) {
	w.t.Helper()
	proven.add(string(executed))
	line := c.Text
	if r.as != "" {
		line = r.match.ReplaceAllString(c.Text, r.as)
	}
	variable := "DOC_OUTPUT=" + c.Shown
	for _, step := range []struct {
		line   string
		status int
		says   string
		itself bool
	}{{r.before, 0, "", false}, {line, r.status, r.says, true}, {r.after, 0, "", false}} {
		if step.line == "" {
			continue
		}
		got := w.shell(w.at(step.line), variable)
		if got.status != step.status || !regexp.MustCompile(step.says).MatchString(got.out) {
			w.t.Errorf("%s:%d: %s\nended with status %d, want %d and output like %q:\n%s", c.Page, c.Line, w.at(step.line), got.status, step.status, step.says, got.out)
		}
		if step.itself {
			w.checkStandIns(c, got.stood, proven)
		}
		if step.itself && !r.example {
			shown.Check(w.t, c, got.out)
		}
	}
}

// checkStandIns checks the arguments of the programs that were replaced.
func (w *world) checkStandIns(c userdocs.Command, stood []string, proven *tally) {
	w.t.Helper()
	for _, line := range stood {
		name, args, _ := strings.Cut(line, " ")
		pattern, ok := standIns[name]
		if !ok {
			continue
		}
		proven.add("stood in")
		if !regexp.MustCompile("^(" + pattern + ")$").MatchString(args) {
			w.t.Errorf("%s:%d: %s is given %q, want what is like %s", c.Page, c.Line, name, args, pattern)
		}
	}
}

// hasPrefix reports whether a test has this name or begins with it, as in "go test -run".
func hasPrefix(tests map[string]bool, name string) bool {
	for test := range tests {
		if strings.HasPrefix(test, name) {
			return true
		}
	}
	return false
}

var testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)

// testNames returns the tests and fuzz targets of the repository.
func testNames(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	err := filepath.WalkDir(root, func(path string, _ os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, found := range testFunction.FindAllStringSubmatch(string(source), -1) {
			names[found[1]] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(fmt.Errorf("read the names of tests: %w", err))
	}
	return names
}
