// Package programs builds the programs of this repository for tests that start them. All test
// packages share the results, because linking takes longer than most tests.
package programs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/talos-provision/provision/e2e/needs"
)

// Plain returns the path of provision, fleetsim or bootserver, built as users have them.
func Plain(name string) (path string, err error) {
	folder, err := plain()
	return filepath.Join(folder, name), err
}

// Race returns the path of provision or bootserver, built with the race detector.
func Race(name string) (path string, err error) {
	folder, err := race()
	return filepath.Join(folder, name), err
}

var (
	plain = sync.OnceValues(func() (string, error) {
		return build("plain", "CGO_ENABLED=0", "-trimpath", "./cmd/provision", "./cmd/fleetsim", "./e2e/bench/bootserver")
	})
	race = sync.OnceValues(func() (string, error) {
		// With the flags that the Makefile gives the tests, the programs share their compiled packages.
		flags := strings.Fields(os.Getenv("RACEFLAGS"))
		return build("race", "CGO_ENABLED=1", append(flags, "-race", "-trimpath", "./cmd/provision", "./e2e/bench/bootserver")...)
	})
)

// build makes bin/tests/KIND. Each test package runs in its own process, so one of them builds
// while the others wait and then find the programs up to date.
func build(kind, environment string, args ...string) (folder string, err error) {
	needs.NoCache()
	root, err := repository()
	if err != nil {
		return "", err
	}
	folder = filepath.Join(root, "bin", "tests", kind)
	if err := os.MkdirAll(folder, 0o750); err != nil {
		return "", fmt.Errorf("make a folder for the programs that tests start: %w", err)
	}
	lock, err := os.Create(folder + ".lock")
	if err != nil {
		return "", fmt.Errorf("make the lock of the programs that tests start: %w", err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("wait for another package that builds programs for its tests: %w", err)
	}
	command := exec.CommandContext(context.Background(), "go", append([]string{"build", "-ldflags=-w", "-o", folder + "/"}, args...)...)
	command.Dir = root
	command.Env = append(command.Environ(), environment)
	if out, err := command.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the programs that tests start: %w\n%s", err, out)
	}
	return folder, nil
}

// repository returns the folder of go.mod. It searches upwards from the working folder, which for
// tests is their package: with -trimpath a binary does not know where its source is.
func repository() (string, error) {
	folder, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("find the repository of the programs that tests start: %w", err)
	}
	for {
		if _, err := os.Stat(filepath.Join(folder, "go.mod")); err == nil {
			return folder, nil
		}
		above := filepath.Dir(folder)
		if above == folder {
			return "", errors.New("find the repository of the programs that tests start: no folder above has a go.mod")
		}
		folder = above
	}
}
