package wording

import "strings"

// Clip returns at most so many bytes of a text, without splitting a character. An ellipsis follows if there was more.
func Clip(text string, most int) string {
	if len(text) <= most {
		return text
	}

	return strings.ToValidUTF8(text[:most], "") + "…"
}

// Excerpt clips a value that a message quotes.
func Excerpt(value string) string { return Clip(value, 80) }
