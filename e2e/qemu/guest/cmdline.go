package main

import "strings"

// cmdline is the kernel command line, split at white space.
type cmdline []string

// first returns the first value of an argument, or the fallback.
func (c cmdline) first(name, fallback string) string {
	for _, arg := range c {
		if value, ok := strings.CutPrefix(arg, name+"="); ok {
			return value
		}
	}
	return fallback
}
