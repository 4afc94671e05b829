// Package inputtest makes the inputs with which the consumers of the reader are tested.
package inputtest

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// Variants returns a text as other editors and shells save it, by name.
func Variants(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	variants := map[string]string{"BOM": "\ufeff" + text, "CRLF": crlf, "CR": strings.ReplaceAll(text, "\n", "\r"), "BOM and CRLF": "\ufeff" + crlf}
	for name, e := range map[string]encoding.Encoding{
		"PowerShell 5": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE":     unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		variants[name], _ = e.NewEncoder().String(crlf) // all of Unicode has these encodings
	}
	return variants
}

// Bombs returns YAML mappings of less than 1 MiB that expand to gigabytes, by name.
func Bombs() map[string]string {
	levels := func(first, open, end string) string {
		text := "a0: &a0 " + first + "\n"
		for i := 1; i < 12; i++ {
			text += fmt.Sprintf("a%d: &a%d %s%s%s\n", i, i, open, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 10), end)
		}
		return text
	}
	return map[string]string{
		"nested lists":  levels("[x]", "[", "]"),
		"merge keys":    levels("{k: v}", "{<<: [", "]}"),
		"a long string": "a: &a " + strings.Repeat("x", 200_000) + "\nb: [" + strings.Repeat("["+strings.Repeat("*a, ", 1000)+"], ", 20) + "]\n",
	}
}

// Locked is how git checks out a file of git-crypt without its key. Only the reader names that cause.
const Locked = "\x00GITCRYPT\x00\x9c\x01"
