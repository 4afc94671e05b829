package hooks_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/e2e/support/stopwatch"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
)

// set is what a text configures, for the cluster prod.
func set(t *testing.T, text string) *hooks.Set {
	t.Helper()
	var c maintenance.Policy
	if err := yaml.Unmarshal([]byte(text), &c); err != nil {
		t.Fatal(err)
	}
	return &hooks.Set{Cluster: "prod", Checks: c.Checks, Hooks: c.Hooks, LookTimeout: time.Minute, Patience: 10 * time.Minute, Poll: 10 * time.Millisecond}
}

// seen are the checks that do not pass, and what they saw.
func seen(t *testing.T, s *hooks.Set, nodes ...string) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, c := range s.Look(t.Context(), nodes) {
		if c.Err != nil {
			found[c.Check] = c.Err.Error()
		}
	}
	return found
}

func TestAProgramIsAskedAboutEachNode(t *testing.T) {
	t.Parallel()
	s := set(t, `checks:
- {name: passes, program: ["true"]}
- {name: asks, program: [sh, -c, 'echo "$PROVISION_CLUSTER/$PROVISION_NODE is busy"; test "$PROVISION_NODE" = node-1']}
- {name: absent, timeout: 3m, program: [/nonexistent/program]}
`)
	want := map[string]string{
		"asks":   "sh exited with status 1: prod/node-2 is busy",
		"absent": "run a program: fork/exec /nonexistent/program: no such file or directory: specify one that is installed on this host",
	}
	if diff := cmp.Diff(want, seen(t, s, "node-1", "node-2")); diff != "" {
		t.Error(diff)
	}
	looked := s.Look(t.Context(), nil)
	if looked[0].Patience != 10*time.Minute || looked[2].Patience != 3*time.Minute {
		t.Errorf("%+v", looked)
	}
}

func TestAProgramThatHangsIsEndedWithAllThatItStarted(t *testing.T) {
	t.Parallel()
	s := set(t, `checks: [{name: hangs, program: [sh, -c, 'echo asking; sleep 1000 & wait']}]`)
	s.LookTimeout = 3 * time.Second
	elapsed := stopwatch.Start(t)
	if got := seen(t, s, "node-1")["hangs"]; got != "sh timed out: asking" {
		t.Error(got)
	}
	if took := elapsed(); took > 30*time.Second {
		t.Error("it took", took)
	}
}

func TestAProgramThatLeavesAHelperInTheBackgroundPasses(t *testing.T) {
	t.Parallel()
	// The helper ends when its folder is removed after the test.
	s := set(t, `checks: [{name: forwards, program: [sh, -c, 'while test -d `+t.TempDir()+`; do sleep 1; done &']}]`)
	if found := seen(t, s, "node-1"); len(found) > 0 {
		t.Error(found)
	}
}

func TestOnlyTheEndOfWhatAProgramSaysIsTold(t *testing.T) {
	t.Parallel()
	s := set(t, `checks: [{name: chatty, program: [sh, -c, 'seq 100000; exit 7']}]`)
	if got := seen(t, s, "node-1")["chatty"]; got != "sh exited with status 7: 99996; 99997; 99998; 99999; 100000" {
		t.Error(got)
	}
}

func TestAHookRunsItsHalves(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "log")
	s := set(t, strings.ReplaceAll(`hooks:
- {name: noout, around: node, before: {program: [sh, -c, 'echo "set $PROVISION_NODE" >>FILE']}, after: {program: [sh, -c, 'echo unset >>FILE']}}
- {name: freeze, around: upgrade, before: {program: [sh, -c, 'echo "freeze $PROVISION_CLUSTER$PROVISION_NODE" >>FILE']}}
- {name: slow, around: upgrade, timeout: 100ms, after: {program: [sleep, "1000"]}}
`, "FILE", file))
	if diff := cmp.Diff([]string{"noout"}, s.Around("node-1")); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{"freeze", "slow"}, s.Around("")); diff != "" {
		t.Error(diff)
	}
	for _, err := range []error{
		s.Before(t.Context(), "freeze", ""), s.Before(t.Context(), "noout", "node-1"),
		s.After(t.Context(), "noout", "node-1"), s.After(t.Context(), "freeze", ""), s.Before(t.Context(), "slow", ""),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	ran, err := os.ReadFile(file)
	if err != nil || string(ran) != "freeze prod\nset node-1\nunset\n" {
		t.Errorf("%q %v", ran, err)
	}
	if err := s.After(t.Context(), "slow", ""); err == nil || err.Error() != "sleep timed out" {
		t.Error(err)
	}
}

func TestI9TheOutputOfAProgramHasNoValueOfTheEnvironment(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("BMC_PASSWORD", "hunter2")
	t.Setenv("SOME_KEY", "first-hunter\nsecond-hunter")
	t.Setenv("SOME_FOLDER", dir)
	s := set(t, `checks: [{name: traced, program: [sh, -c, 'echo $PROVISION_NODE $BMC_PASSWORD $SOME_KEY $SOME_FOLDER; exit 1']}]`)
	if got := seen(t, s, "node-1")["traced"]; got != "sh exited with status 1: node-1 $BMC_PASSWORD $SOME_KEY $SOME_KEY "+dir {
		t.Error(got)
	}
}
