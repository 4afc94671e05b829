// Package needs marks the tests that need more than Go, an ordinary user and a few seconds.
// `make check` and `make test` set -short, which skips them on every host, and `make e2e` runs them.
package needs

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// E2E leaves the test to `make e2e`. The reason completes the sentence "The test ...".
func E2E(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("left to `make e2e`: the test %s", reason)
	}
	NoCache() // the cache does not see the programs and the kernel that such a test uses
}

// Full leaves the test to `make e2e FULL=1`, which every release runs. It is for a rare variant of
// what another test proves. The reason completes the sentence "The test ...".
func Full(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("FULL") != "1" {
		t.Skipf("left to `make e2e FULL=1`: the test %s", reason)
	}
}

// NoRace leaves the test to `make test`. It is for a test that computes much and shares nothing between
// goroutines: the race detector would slow it down and could find nothing.
func NoRace(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip("left to `make test`: the test shares nothing between goroutines")
	}
}

// Lacking skips the test because this host lacks something. With E2E=required, which `make e2e`
// sets, the test fails, because a silent skip would look like a pass.
func Lacking(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("E2E") == "required" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

// Root leaves the test to `make e2e`, and calls Lacking if the user is not root.
func Root(t testing.TB) {
	t.Helper()
	E2E(t, "needs root")
	if os.Geteuid() != 0 {
		Lacking(t, "the test needs root")
	}
}

// Program leaves the test to `make e2e`. It finds a program in the PATH, in the folders where Debian
// keeps programs for the administrator, or in the given folders. If there is none, it calls Lacking.
func Program(t testing.TB, name string, folders ...string) string {
	t.Helper()
	E2E(t, "needs "+name)
	for _, folder := range append([]string{"", "/usr/sbin", "/sbin"}, folders...) {
		if found, err := exec.LookPath(filepath.Join(folder, name)); err == nil {
			return found
		}
	}
	Lacking(t, "%s is missing: run `make deps`", name)
	return ""
}
