package yamlhint

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sort"
	"unicode"
	"unicode/utf8"
)

// Character is an invisible character that makes a file invalid.
type Character struct {
	Line, Column  int
	Message, Hint string
}

const byteOrderMark = '\ufeff'

// names has the characters that come with text copied from web pages, chats and office documents.
var names = map[rune]string{
	'\u00a0': "a no-break space", '\u202f': "a narrow no-break space", '\u2009': "a thin space", '\u3000': "an ideographic space",
	'\u200b': "a zero-width space", '\u00ad': "a soft hyphen", '\u200e': "a left-to-right mark", byteOrderMark: "a byte order mark",
}

// IsInvisible reports whether a character looks like a space or like nothing, but is not white space in YAML.
// NUL is a sign of another encoding instead.
func IsInvisible(r rune) bool {
	return r != ' ' && unicode.In(r, unicode.Zs, unicode.Cf) || r != 0 && unicode.IsControl(r) && !unicode.IsSpace(r)
}

// Visible returns a text as it appears in an editor.
func Visible(text []byte) []byte {
	return bytes.Map(func(r rune) rune {
		switch {
		case !IsInvisible(r):
			return r
		case unicode.IsSpace(r):
			return ' '
		}
		return -1
	}, text)
}

// Invisible returns the first invisible character that causes an error, or nil. Such characters are legal in comments
// and many values, so it finds the culprit by bisection. errorsOf returns the errors of a variant of the text.
func Invisible[E comparable](text []byte, errorsOf func([]byte) []E) *Character {
	var ends []int
	for i, r := range string(text) {
		if IsInvisible(r) && (i > 0 || r != byteOrderMark) {
			ends = append(ends, i+utf8.RuneLen(r))
		}
	}
	if len(ends) == 0 || !utf8.Valid(text) {
		return nil
	}
	unrelated := map[E]bool{}
	for _, e := range errorsOf(Visible(text)) {
		unrelated[e] = true
	}
	first := sort.Search(len(ends), func(i int) bool {
		variant := slices.Concat(text[:ends[i]], Visible(text[ends[i]:]))
		return slices.ContainsFunc(errorsOf(variant), func(e E) bool { return !unrelated[e] })
	})
	if first == len(ends) {
		return nil
	}
	return lastOf(text[:ends[first]], len(ends)-first-1)
}

// lastOf describes the last character of a text, after which the file has more invisible ones.
func lastOf(text []byte, more int) *Character {
	r, _ := utf8.DecodeLastRune(text)
	c := &Character{
		Line:    1 + bytes.Count(text, []byte("\n")),
		Column:  utf8.RuneCount(text[bytes.LastIndexByte(text, '\n')+1:]),
		Message: fmt.Sprintf("the line contains %s (%U)", cmp.Or(names[r], "an invisible character"), r),
		Hint:    "delete it",
	}
	if unicode.IsSpace(r) {
		c.Hint = "replace it with a regular space"
	}
	if more > 0 {
		c.Hint += fmt.Sprintf(", and check the rest of the file, which has %d more", more)
	}
	return c
}
