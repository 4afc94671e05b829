package main

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// concurrent matches where a goroutine starts or a lock is taken.
var concurrent = regexp.MustCompile(`^\s*go \S+\(|\.(Go|TryGo|AfterFunc|Lock|RLock|TryLock)\(`)

// reach is what a coverage profile says about a test.
type reach struct {
	// fleet tells whether the test started an emulated fleet.
	fleet bool
	// points are the go statements and locks that it executed, as FILE:LINE.COLUMN.
	points []string
}

// reached reads a coverage profile, whose lines are FILE:LINE.COLUMN,LINE.COLUMN STATEMENTS COUNT.
func reached(profile string, source fs.FS) (reach, error) {
	var r reach
	files := map[string][]string{}
	for line := range strings.Lines(profile) {
		name, block, _ := strings.Cut(strings.TrimPrefix(line, module), ":")
		if name == "mode" || strings.HasSuffix(line, " 0\n") {
			continue
		}
		var first, from, last, to int
		if _, err := fmt.Sscanf(block, "%d.%d,%d.%d", &first, &from, &last, &to); err != nil {
			return reach{}, fmt.Errorf("read the line %q of a coverage profile: %w", line, err)
		}
		if files[name] == nil {
			text, err := fs.ReadFile(source, name)
			if err != nil {
				return reach{}, err
			}
			files[name] = strings.Split(string(text), "\n")
		}
		r.fleet = r.fleet || name == "e2e/fleet/fleet.go"
		for n := first; n <= last; n++ {
			for _, at := range concurrent.FindAllStringIndex(files[name][n-1], -1) {
				// Blocks share lines, and a block ends where a function literal begins.
				if column := at[0] + 1; (n > first || at[1] > from) && (n < last || column < to) {
					r.points = append(r.points, fmt.Sprintf("%s:%d.%d", name, n, column))
				}
			}
		}
	}
	slices.Sort(r.points)
	r.points = slices.Compact(r.points)
	return r, nil
}
