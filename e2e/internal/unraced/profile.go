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

// reached returns the go statements and locks in a coverage profile, whose lines are FILE:LINE.COLUMN,LINE.COLUMN STATEMENTS COUNT.
func reached(profile string, source fs.FS) ([]string, error) {
	var points []string
	files := map[string][]string{}
	for line := range strings.Lines(profile) {
		name, block, _ := strings.Cut(strings.TrimPrefix(line, module), ":")
		if name == "mode" || strings.HasSuffix(line, " 0\n") {
			continue
		}
		var first, from, last, to int
		if _, err := fmt.Sscanf(block, "%d.%d,%d.%d", &first, &from, &last, &to); err != nil {
			return nil, fmt.Errorf("read the line %q of a coverage profile: %w", line, err)
		}
		if files[name] == nil {
			text, err := fs.ReadFile(source, name)
			if err != nil {
				return nil, err
			}
			files[name] = strings.Split(string(text), "\n")
		}
		for n := first; n <= last; n++ {
			for _, at := range concurrent.FindAllStringIndex(files[name][n-1], -1) {
				// Blocks share lines, and a block ends where a function literal begins.
				if column := at[0] + 1; (n > first || at[1] > from) && (n < last || column < to) {
					points = append(points, fmt.Sprintf("%s:%d.%d", name, n, column))
				}
			}
		}
	}
	slices.Sort(points)
	return slices.Compact(points), nil
}
