// Command unraced writes the list of tests that `make e2e` runs without the race detector.
// `make unraced` starts it in the folder of e2e/cli, with that package's test binary.
//
// It runs each test alone with a coverage profile. A test is listed if the tests that are
// not listed reach every go statement and every lock that it reaches.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	module = "github.com/talos-provision/provision/"
	root   = "../.."
	list   = "testdata/unraced.txt"
	header = "# `make e2e` runs these tests without the race detector, and all others with it. `make unraced` writes this file.\n" +
		"# %d other tests reach all %d go statements and locks that the %d tests reach.\n"
	// together is how many tests run at a time. Most of them wait for timers.
	together = 5
)

// run is what one test did.
type run struct {
	test string
	cpu  time.Duration
	// points are the go statements and locks that it executed, as FILE:LINE.COLUMN.
	points []string
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: unraced TEST-BINARY")
	}
	if err := write(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func write(ctx context.Context, binary string) error {
	names, err := exec.CommandContext(ctx, binary, "-test.list=^Test").Output()
	if err != nil {
		return fmt.Errorf("list the tests of %s: %w", binary, err)
	}
	tests := strings.Fields(string(names))
	runs, failures := make([]run, len(tests)), make([]error, len(tests))
	var group errgroup.Group
	group.SetLimit(together)
	for i, test := range tests {
		group.Go(func() error {
			runs[i], failures[i] = profile(ctx, binary, test)
			return nil
		})
	}
	_ = group.Wait()
	// What a failed test reaches is unknown, so it keeps the race detector.
	spare, points := redundant(slices.DeleteFunc(runs, func(r run) bool { return r.test == "" }))
	text := fmt.Sprintf(header, len(tests)-len(spare), points, len(tests)) + strings.Join(spare, "\n") + "\n"
	return errors.Join(errors.Join(failures...), os.WriteFile(list, []byte(text), 0o644))
}

// profile runs one test. The programs that it starts add to the profile, unless it kills them.
func profile(ctx context.Context, binary, test string) (run, error) {
	folder, err := os.MkdirTemp("", "unraced-")
	if err != nil {
		return run{}, err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	file := filepath.Join(folder, "profile")
	command := exec.CommandContext(ctx, binary, "-test.run=^"+test+"$", "-test.timeout=10m", "-test.gocoverdir="+folder, "-test.coverprofile="+file)
	command.Env = append(command.Environ(), "GOCOVERDIR="+folder, "UNRACED_LIST=rewriting")
	began := time.Now()
	if output, err := command.CombinedOutput(); err != nil {
		return run{}, fmt.Errorf("%s: %w\n%s", test, err, output)
	}
	r := run{test: test, cpu: command.ProcessState.UserTime() + command.ProcessState.SystemTime()}
	text, err := os.ReadFile(file)
	if err == nil {
		r.points, err = reached(string(text), os.DirFS(root))
	}
	log.Printf("%6.1f s, %6.1f s of CPU, %3d go statements and locks: %s", time.Since(began).Seconds(), r.cpu.Seconds(), len(r.points), test)
	return r, err
}

// redundant returns tests without which every point is still reached, and the number of points.
// The most expensive tests leave first.
func redundant(runs []run) (tests []string, points int) {
	reachedBy := map[string]int{}
	for _, r := range runs {
		for _, point := range r.points {
			reachedBy[point]++
		}
	}
	for _, r := range slices.SortedFunc(slices.Values(runs), func(a, b run) int { return cmp.Compare(b.cpu, a.cpu) }) {
		if slices.ContainsFunc(r.points, func(point string) bool { return reachedBy[point] == 1 }) {
			continue
		}
		for _, point := range r.points {
			reachedBy[point]--
		}
		tests = append(tests, r.test)
	}
	slices.Sort(tests)
	return tests, len(reachedBy)
}
