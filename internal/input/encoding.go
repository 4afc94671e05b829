package input

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// encodings follows YAML 1.2, section 5.2: a text begins with a BOM or with ASCII. A dot is any byte. UTF-16 needs two
// characters here, because a file of git-crypt begins like one.
var encodings = []struct {
	starts   []string
	encoding encoding.Encoding
}{
	{[]string{"\x00\x00\xfe\xff", "\x00\x00\x00."}, utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{[]string{"\xff\xfe\x00\x00", ".\x00\x00\x00"}, utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{[]string{"\xfe\xff", "\x00.\x00."}, unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
	{[]string{"\xff\xfe", ".\x00.\x00"}, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
}

const bom = "\ufeff"

// normalize returns UTF-8 with LF and without a BOM, and leaves what is no text as it is. A second call changes nothing, so
// a guard that looks at a stored file sees the same as its consumer.
func normalize(stored []byte) []byte {
	text := toUTF8(stored)
	if bytes.IndexByte(text, 0) >= 0 || bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return stored
	}
	if bytes.IndexByte(text, '\r') >= 0 {
		text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	}
	return text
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

func toUTF8(stored []byte) []byte {
	for _, e := range encodings {
		if !startsLike(stored, e.starts[0]) && !startsLike(stored, e.starts[1]) {
			continue
		}
		// The decoder replaces what is invalid, as in a truncated file, and so would change a value silently.
		text, err := e.encoding.NewDecoder().Bytes(stored)
		if back, errBack := e.encoding.NewEncoder().Bytes(text); err != nil || errBack != nil || !bytes.Equal(back, stored) {
			return stored
		}
		return bytes.TrimLeft(text, bom)
	}
	return bytes.TrimLeft(stored, bom)
}

func startsLike(data []byte, pattern string) bool {
	for i := range len(pattern) {
		if i >= len(data) || pattern[i] != '.' && pattern[i] != data[i] {
			return false
		}
	}
	return true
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
