// Package clitest has what the unit tests and the fleet tests of the commands share.
package clitest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

// WriteFile writes a private file.
func WriteFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// ReadFile returns the text of a file.
func ReadFile(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// RunGit runs git without the host's settings, and returns its output.
func RunGit(t *testing.T, dir string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), needs.Program(t, "git"), append([]string{"-C", dir, "-c", "user.name=Ann", "-c", "user.email=ann@example.com"}, args...)...)
	command.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1")
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("git %q: %v\n%s", args, err, output)
	}
	return strings.TrimSpace(string(output))
}

// CommitFolder commits all files, in a new repository if there is none. It returns the commit.
func CommitFolder(t *testing.T, dir string) string {
	t.Helper()
	if !Exists(filepath.Join(dir, ".git")) {
		RunGit(t, dir, "init", "-q", "-b", "main")
	}
	RunGit(t, dir, "add", "-A")
	RunGit(t, dir, "commit", "-q", "--allow-empty", "-m", "Change the fleet")
	return RunGit(t, dir, "rev-parse", "HEAD")
}

// Exists reports whether there is a file or a folder.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// RunRemedy runs the first command in backquotes that a message has with one of some beginnings.
func RunRemedy(t *testing.T, dir, message string, beginnings ...string) {
	t.Helper()
	for line := range strings.SplitSeq(message, "`") {
		if slices.ContainsFunc(beginnings, func(b string) bool { return strings.HasPrefix(line, b) }) {
			RunLines(t, dir, line)
			return
		}
	}
	t.Fatalf("no command begins with %q in:\n%s", beginnings, message)
}

// printedSteps are the indented lines below a sentence that ends with a colon.
var printedSteps = regexp.MustCompile(`:\n((?:  (?:cp|mkdir|printf|git) .*\n)+)`)

// FindPrintedSteps returns the first shell commands that a message lists with a program among them, or nil.
func FindPrintedSteps(message, program string) []string {
	for _, match := range printedSteps.FindAllStringSubmatch(message, -1) {
		if strings.Contains("\n"+match[1], "\n  "+program+" ") {
			return strings.Split(strings.TrimSpace(match[1]), "\n  ")
		}
	}

	return nil
}

// RunLines runs shell commands in turn. There must be one.
func RunLines(t *testing.T, dir string, lines ...string) {
	t.Helper()

	if len(lines) == 0 {
		t.Fatal("no command was printed")
	}

	for _, line := range lines {
		command := exec.CommandContext(t.Context(), "sh", "-c", line) //nolint:gosec // the product under test has printed it
		command.Dir = dir

		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, output)
		}
	}
}

// RunWithOwnStateHome runs the tests of a package so that they leave no recovery copy in the user's home directory.
func RunWithOwnStateHome(m *testing.M) int {
	dir, err := os.MkdirTemp("", "state-home-")
	if err == nil {
		err = os.Setenv("XDG_STATE_HOME", dir)
	}
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	return m.Run()
}

// WriteNested writes a file whose folder may be missing.
func WriteNested(t *testing.T, file, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}

	WriteFile(t, file, text)
}
