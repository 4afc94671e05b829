package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
)

// mostSilence is the longest time in which a working command may print nothing.
const mostSilence = 3 * time.Second

// terminal runs a command line in a terminal. It returns the output, and the longest time without
// output.
func terminal(t *testing.T, line string, environment ...string) (said string, silence time.Duration) {
	t.Helper()
	needs.Program(t, "script") // it is in Debian's bsdutils, which every host has
	c := exec.CommandContext(t.Context(), "script", "--quiet", "--flush", "--return", "--command", line, "/dev/null")
	c.Dir = "../.."
	c.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "CI=") || strings.HasPrefix(v, "NO_COLOR=") }), "TERM=xterm-256color")
	c.Env = append(c.Env, environment...)
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	text, buffer := new(strings.Builder), make([]byte, 4096)
	for last := time.Now(); ; {
		n, err := out.Read(buffer)
		silence, last = max(silence, time.Since(last)), time.Now()
		text.Write(buffer[:n])
		if err != nil {
			if err != io.EOF {
				t.Errorf("read what %s says: %v", line, err)
			}
			break
		}
	}
	if err := c.Wait(); err != nil {
		t.Errorf("%s: %v\n%s", line, err, text)
	}
	return text.String(), silence
}

// lateness measures the delay that a busy machine adds to every silence. It runs a program that prints a
// line each second, until the returned function is called. That function returns the longest delay of a
// line.
func lateness(t *testing.T) func() time.Duration {
	t.Helper()
	c := exec.CommandContext(t.Context(), "sh", "-c", "while echo; do sleep 1; done")
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	longest := make(chan time.Duration, 1)
	go func() {
		var most time.Duration
		buffer := make([]byte, 1)
		for last := time.Now(); ; last = time.Now() {
			if _, err := out.Read(buffer); err != nil {
				longest <- most
				return
			}
			most = max(most, time.Since(last)-time.Second)
		}
	}()
	return func() time.Duration {
		_ = c.Process.Kill()
		most := <-longest
		_ = c.Wait()
		return most
	}
}

// A newcomer who only follows the README gets nodes in maintenance, and then Ready nodes.
func TestTheFirstCommandsOfTheReadmeAreNeverSilent(t *testing.T) {
	needs.E2E(t, "runs a demo")
	needs.Program(t, "make")
	needs.NoCache() // make builds the programs
	page, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Install, try, test")
	section, _, _ = strings.Cut(section, "\n## ")
	shown := regexp.MustCompile(`make [a-z-]+`).FindAllString(section, -1)
	if len(shown) == 0 || len(shown) > 6 {
		t.Errorf("%d commands are shown, want at most six", len(shown))
	}
	for command, end := range map[string]string{"make demo": `12 done, 0 failed`, "make demo-ready": `(?s)(k8s-\S+ +node-0\d +Ready.*){6}`} {
		if !slices.Contains(shown, command) {
			t.Errorf("the README does not show %s", command)
		}
		late := lateness(t)
		said, silence := terminal(t, command, "DEMOFLAGS=--network 127.94.0.0/16")
		added := late()
		t.Logf("%s: the longest silence was %v, on a machine that adds %v", command, silence, added)
		if silence > mostSilence+added {
			t.Errorf("%s said nothing for %v, on a machine that adds %v", command, silence, added)
		}
		if !regexp.MustCompile(end).MatchString(said) {
			t.Errorf("%s does not end with %s:\n%s", command, end, said)
		}
	}
}

// The first build on a machine takes minutes. This test uses a slow program in place of Go.
func TestTheBuildSaysHowFarItIs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const standIn = `#!/bin/sh
case $1 in
list) printf 'stale\nstale\n\n' ;;
build) echo example.com/slow; sleep 5; echo example.com/cmd/provision; sleep 1 ;;
esac
`
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte(standIn), 0o700); err != nil { //nolint:gosec // it is a program
		t.Fatal(err)
	}
	late := lateness(t)
	said, silence := terminal(t, "bash tools/build.sh", "PATH="+dir+":"+os.Getenv("PATH"))
	if added := late(); silence > mostSilence+added {
		t.Errorf("it said nothing for %v, on a machine that adds %v", silence, added)
	}
	for _, want := range []string{" packages compiled in ", "now example.com/slow", "packages compiled: 2"} {
		if !strings.Contains(said, want) {
			t.Errorf("it does not say %q:\n%q", want, said)
		}
	}
}
