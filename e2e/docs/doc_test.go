// Package docs proves that the commands in the documentation work. The program must understand
// every command line. Every command of a block is executed in an environment for its page, or
// proven in another way that a table of rules names. The program also loads the snippets of
// configuration and inventory.
package docs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
)

// refusals match the errors for a command line that the program does not understand.
var refusals = regexp.MustCompile(`unknown (command|flag|shorthand flag)|invalid argument|flag needs an argument|(accepts|requires) .*arg\(s\)|required flag`)

// arguments match the errors that a name in a sentence, such as `provision hold`, may cause.
var arguments = regexp.MustCompile(`(accepts|requires) .*arg\(s\)|required flag|flag needs an argument`)

// noConfig prevents a command from doing anything if the program understands it.
const noConfig = "/nonexistent/provision.yaml"

// Every command line in a block or a sentence must have existing subcommands and flags and the
// right number of arguments.
func TestEveryCommandOfTheDocumentationParses(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	parsed := map[string]bool{}
	for _, page := range pages(t) {
		for _, s := range snippets(t, page) {
			lines := commands(s)
			if s.inline || s.lang == "ini" {
				lines = []command{{snippet: s, text: strings.ReplaceAll(s.text, "ExecStart=", "\n")}}
			}
			for _, c := range lines {
				if s.inline && !strings.HasPrefix(c.text, "provision ") && !strings.HasPrefix(c.text, "bin/provision ") {
					continue
				}
				for _, args := range invocations(c.text, "provision") {
					if parsed[strings.Join(args, " ")] {
						continue
					}
					parsed[strings.Join(args, " ")] = true
					if said := refused(t, filled(args)); said != "" && (!s.inline || !arguments.MatchString(said)) {
						t.Errorf("%s:%d: provision %s: %s", c.page, c.line, strings.Join(args, " "), said)
					}
				}
			}
		}
	}
	t.Logf("parsed: %d command lines, each once", len(parsed))
	if len(parsed) < 80 {
		t.Errorf("only %d command lines are shown", len(parsed))
	}
}

// These complete a line of usage: optional removes the marks of optional parts, and named has a
// value for each name.
var (
	optional = strings.NewReplacer("[--", "--", "…", "")
	named    = map[string]string{"NAME": "k8s-prod", "NODE": "node-01", "TEXT": "text", "CIDR|LIST|FILE": "127.0.0.0/30"}
)

// filled replaces placeholders by values.
func filled(args []string) []string {
	full := make([]string, 0, len(args))
	for _, arg := range args {
		if arg = optional.Replace(arg); !strings.HasPrefix(arg, "{") && strings.HasPrefix(arg, "--") {
			arg = strings.TrimSuffix(arg, "]")
		}
		if value, ok := named[arg]; ok {
			arg = value
		}
		if arg != "" {
			full = append(full, arg)
		}
	}
	return full
}

// refused returns the program's error for a command line that it does not understand, or "".
func refused(t *testing.T, args []string) string {
	t.Helper()
	program := program(t, "provision")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for i, arg := range args {
		if arg == "--config" && i+1 < len(args) {
			args = slices.Delete(slices.Clone(args), i, i+2)
			break
		}
	}
	run := exec.CommandContext(ctx, program, append([]string{"--config", noConfig}, args...)...)
	run.Dir = t.TempDir()
	out, _ := run.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if refusals.MatchString(line) && strings.HasPrefix(line, "provision: ") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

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
	unproven := strings.Join(strings.Fields(textOf(t, "docs/unproven.md")), " ")
	tests := testNames(t)
	for _, page := range pages(t) {
		for _, s := range snippets(t, page) {
			for _, c := range commands(s) {
				r, ok := ruleFor(c)
				by := r.by
				if strings.HasPrefix(by, "$") {
					by = r.match.ReplaceAllString(c.text, by)
				}
				switch {
				case !ok:
					t.Errorf("%s:%d: no rule says how this is proven: %s", c.page, c.line, c.text)
				case r.way == elsewhere && !hasPrefix(tests, by):
					t.Errorf("%s:%d: %s, which is to prove it, is not there", c.page, c.line, by)
				case r.way == excused && !strings.Contains(unproven, by):
					t.Errorf("%s:%d: docs/unproven.md does not say %q", c.page, c.line, by)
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
	for _, program := range []string{"bash", "dnsmasq", "wget"} {
		needs.Program(t, program)
	}
	proven := &tally{count: map[string]int{}}
	t.Cleanup(func() {
		t.Logf("executed: %d (of them by stand-ins: %d), by other tests: %d, excused: %d",
			proven.count[string(executed)], proven.count["stood in"], proven.count[string(elsewhere)], proven.count[string(excused)])
	})
	for _, page := range pages(t) {
		var todo []command
		for _, s := range snippets(t, page) {
			for _, c := range commands(s) {
				if r, _ := ruleFor(c); r.way == executed {
					todo = append(todo, c)
				} else {
					proven.add(string(r.way))
				}
			}
		}
		if len(todo) > 0 {
			t.Run(page, func(t *testing.T) {
				t.Parallel()
				executeAll(t, page, todo, proven)
			})
		}
	}
}

// executeAll executes the commands of a page in their own environment.
func executeAll(t *testing.T, page string, todo []command, proven *tally) {
	t.Helper()
	w := newWorld(t, page)
	for _, c := range todo {
		r, _ := ruleFor(c)
		began := time.Now()
		w.execute(c, r, proven)
		if took := time.Since(began); took > time.Second {
			t.Logf("%s:%d took %s", c.page, c.line, took.Round(100*time.Millisecond))
		}
	}
	w.shell("[ ! -e fleetsim.pid ] || kill $(cat fleetsim.pid)")
}

// execute runs one command as its rule says, and checks the result.
func (w *world) execute(c command, r rule, proven *tally) {
	w.t.Helper()
	proven.add(string(executed))
	line := c.text
	if r.as != "" {
		line = r.match.ReplaceAllString(c.text, r.as)
	}
	shown := "DOC_OUTPUT=" + c.shown
	for _, step := range []struct {
		line   string
		status int
		says   string
		itself bool
	}{{r.before, 0, "", false}, {line, r.status, r.says, true}, {r.after, 0, "", false}} {
		if step.line == "" {
			continue
		}
		got := w.shell(w.at(step.line), shown)
		if got.status != step.status || !regexp.MustCompile(step.says).MatchString(got.out) {
			w.t.Errorf("%s:%d: %s\nended with status %d, want %d and output like %q:\n%s", c.page, c.line, w.at(step.line), got.status, step.status, step.says, got.out)
		}
		if step.itself {
			w.checkStandIns(c, got.stood, proven)
		}
	}
}

// checkStandIns checks the arguments of the programs that were replaced.
func (w *world) checkStandIns(c command, stood []string, proven *tally) {
	w.t.Helper()
	for _, line := range stood {
		name, args, _ := strings.Cut(line, " ")
		pattern, ok := standIns[name]
		if !ok {
			continue
		}
		proven.add("stood in")
		if !regexp.MustCompile("^(" + pattern + ")$").MatchString(args) {
			w.t.Errorf("%s:%d: %s is given %q, want what is like %s", c.page, c.line, name, args, pattern)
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
