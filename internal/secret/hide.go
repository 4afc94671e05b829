package secret

import (
	"regexp"
	"strings"
)

var (
	// ordinary matches a value that can be part of another word or number by chance.
	ordinary = regexp.MustCompile(`^([A-Za-z][a-z]{0,10}|\d{1,5})$`)
	// word includes names such as node-01. The letters and digits of an escape sequence do not begin one.
	word = regexp.MustCompile(`\\[nrt]|%[0-9A-F]{2}|[\pL\pN]+(-\d+)*`)
)

// Hide replaces a value in a text by a mark. An ordinary word is not cut out of a longer one: the rest would be unreadable, and
// would give the value away.
func Hide(text, value, mark string) string {
	if !strings.Contains(text, value) {
		return text
	}
	if !ordinary.MatchString(value) {
		return strings.ReplaceAll(text, value, mark)
	}
	return word.ReplaceAllStringFunc(text, func(found string) string {
		if found == value {
			return mark
		}
		return found
	})
}
