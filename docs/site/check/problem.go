package main

import (
	"cmp"
	"fmt"
)

// problem is something that a person must correct.
type problem struct {
	file string // below the site
	what string
}

func problemf(file, format string, args ...any) problem {
	return problem{file: file, what: fmt.Sprintf(format, args...)}
}

// String returns the problem as a line.
func (p problem) String() string { return p.file + ": " + p.what }

func (p problem) compare(other problem) int {
	return cmp.Or(cmp.Compare(p.file, other.file), cmp.Compare(p.what, other.what))
}
