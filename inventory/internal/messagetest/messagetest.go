// Package messagetest lets tests compare the places and values in a message, without the prose between them.
package messagetest

import (
	"regexp"
	"strings"
)

var gap = regexp.MustCompile(` ?… ?`)

// Matches reports whether a message equals a pattern in which … stands for any text on one line.
func Matches(message, pattern string) bool {
	return regexp.MustCompile("^" + gap.ReplaceAllString(regexp.QuoteMeta(pattern), ".*") + "$").MatchString(message)
}

// Contains is like Matches, for a part of a line.
func Contains(text, pattern string) bool {
	for line := range strings.SplitSeq(text, "\n") {
		if Matches(line, "…"+pattern+"…") {
			return true
		}
	}
	return false
}
