package install_test

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/programs"
)

// runGate runs .ci/run with a make that records its arguments and TESTFLAGS, and fails for the target in $BROKEN.
func runGate(t *testing.T, variables ...string) (calls []string, err error) {
	t.Helper()
	folder := t.TempDir()
	const standIn = "#!/bin/sh\nshift # a flag\necho \"$*$TESTFLAGS\" >>calls\n[ \"$1\" != \"$BROKEN\" ]\n"
	must(t, programs.WriteScript(filepath.Join(folder, "make"), standIn))
	for _, script := range []string{".ci/run", "tools/targets.sh"} {
		write(t, filepath.Join(folder, script), read(t, repository(t), script))
	}
	environment := []string{"-i", "PATH=" + folder + ":" + os.Getenv("PATH")}
	result := try(t, folder, "env", slices.Concat(environment, variables, []string{"bash", ".ci/run"})...)
	return strings.Split(strings.TrimSpace(read(t, folder, "calls")), "\n"), result.err
}

func TestTheGateRunsEveryTargetAndFailsIfOneDoes(t *testing.T) {
	t.Parallel()
	gate := []string{"tidy", "lint", "docs", "test", "e2e-readme", "e2e-lab", "race-core"}
	full := slices.Concat(gate, []string{"e2e", "race", "race-full", "release-check"})
	for _, c := range []struct {
		variable string
		want     []string
		fails    bool
	}{
		{variable: "CI=true", want: gate},
		{variable: "TESTFLAGS=-run=Nothing", want: gate},
		{variable: "BROKEN=lint", want: gate, fails: true},
		{variable: "FULL=1", want: full},
	} {
		calls, err := runGate(t, c.variable)
		if !slices.Equal(calls, c.want) {
			t.Errorf("with %s, make ran %q, want %q", c.variable, calls, c.want)
		}
		if failed := err != nil; failed != c.fails {
			t.Errorf("with %s, the gate ended with %v", c.variable, err)
		}
	}
}

func TestProgressNamesTheRunningPackageAndKeepsTheExitStatus(t *testing.T) {
	t.Parallel()
	needs.NoCache()
	folder := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	// A copy of bash stands in for a test binary, and runs until its input is closed.
	const goTest = `mkdir slow; cd slow; cp "$BASH" slow.test; ./slow.test -c read; exit 7`
	command := exec.CommandContext(ctx, "bash", filepath.Join(repository(t), "tools/progress.sh"), "1", "bash", "-c", goTest)
	command.Dir = folder
	input, err := command.StdinPipe()
	must(t, err)
	reports, err := command.StderrPipe()
	must(t, err)
	must(t, command.Start())
	context.AfterFunc(ctx, func() { _ = input.Close() })

	named := false
	for lines := bufio.NewScanner(reports); lines.Scan(); {
		if strings.HasSuffix(lines.Text(), " slow") {
			named = true
			_ = input.Close() // a second report may close it again
		}
	}
	if !named {
		t.Error("no report names the package")
	}
	var exit *exec.ExitError
	if err := command.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 7 {
		t.Errorf("the script ended with %v, want status 7", err)
	}
}
