package input

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const bom = "\ufeff"

// normalize converts UTF-8, and UTF-16 with a BOM, to UTF-8 with LF and without a BOM. It leaves what is no text as it is.
// A second call changes nothing, so a guard that looks at a stored file sees the same as its consumer.
func normalize(stored []byte) []byte {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), bytes.TrimLeft(stored, bom))

	// The decoder replaces what is invalid, as in a truncated file, and so would change a value silently.
	replacement := []byte(string(utf8.RuneError))
	isDamaged := bytes.Count(text, replacement) > bytes.Count(stored, replacement)

	if err != nil || isDamaged || bytes.IndexByte(text, 0) >= 0 {
		return stored
	}

	text = bytes.TrimLeft(text, bom)
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))

	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}

// Editable returns a file for an editor that keeps its other bytes: as it is stored if that is UTF-8 with LF or CRLF, and
// otherwise converted.
func Editable(stored []byte) []byte {
	if isPlain(bytes.TrimPrefix(stored, []byte(bom))) {
		return stored
	}
	return normalize(stored)
}

// isPlain reports whether a file is UTF-8 without a BOM, with LF or CRLF.
func isPlain(stored []byte) bool {
	return bytes.Equal(normalize(stored), bytes.ReplaceAll(stored, []byte("\r\n"), []byte("\n")))
}

// firstNonText returns the offset of the first byte that is NUL or not UTF-8, or -1.
func firstNonText(data []byte) int {
	if utf8.Valid(data) {
		return bytes.IndexByte(data, 0)
	}
	for i := 0; ; {
		r, size := utf8.DecodeRune(data[i:])
		if r == 0 || r == utf8.RuneError && size == 1 {
			return i
		}
		i += size
	}
}
