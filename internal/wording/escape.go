package wording

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Text from machines, BMCs, files and commits may contain control characters for a terminal, or lines that a CI system takes
// for commands when they are in the log of a pipeline.

// EscapeLine returns a value on one line. It escapes what a terminal or a pipeline would take for a command.
func EscapeLine(value string) string {
	return lineCommand.ReplaceAllString(Escape(breaks.Replace(value)), `$1\u003a$2`)
}

// EscapeLines is like EscapeLine for a value that may have several lines. It keeps the line breaks.
func EscapeLines(value string) string {
	lines := strings.Split(value, "\n")
	for i, l := range lines {
		lines[i] = EscapeLine(l)
	}
	return strings.Join(lines, "\n")
}

var breaks = strings.NewReplacer("\r\n", " ", "\r", " ", "\n", " ", "\t", " ")

// GitHub's runner takes a line "::error file=x::text" for a command, even after spaces. It takes "##[error]text" for
// one anywhere in a line. Azure's runner does the same with "##vso[…]".
var (
	lineCommand = regexp.MustCompile(`^(\s*):(:[A-Za-z-]+(?: .*)?::)`)
	markCommand = regexp.MustCompile(`##(\w*\[)`)
)

// Escape escapes characters that control a terminal, and commands for a pipeline that are not bound to the beginning of a
// line. It keeps line breaks and tabs. An escaped character looks like \u001b. JSON writes characters in the same way,
// so a JSON document keeps its meaning.
func Escape(text string) string {
	if strings.Contains(text, "##") {
		text = markCommand.ReplaceAllString(text, `#\u0023$1`)
	}
	at := strings.IndexFunc(text, isControl)
	if at < 0 {
		return text
	}
	var b strings.Builder
	b.WriteString(text[:at])
	for text = text[at:]; text != ""; {
		r, size := utf8.DecodeRuneInString(text)
		switch high, low := utf16.EncodeRune(r); {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case !isControl(r):
			b.WriteString(text[:size])
		case high != unicode.ReplacementChar:
			fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
		text = text[size:]
	}
	return b.String()
}

// isControl reports whether a terminal may do something else with a character than show it. This includes invalid
// bytes, because they may be control characters for a terminal without UTF-8.
func isControl(r rune) bool {
	return r != '\n' && r != '\t' && (unicode.IsControl(r) || r == utf8.RuneError || unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp))
}

// EscapingWriter escapes text as Escape does, and writes it to another writer. Each call of Write must contain whole characters.
// Several goroutines can use it.
type EscapingWriter struct {
	mu sync.Mutex
	to io.Writer
}

// NewEscapingWriter returns a Writer that writes to another one.
func NewEscapingWriter(to io.Writer) *EscapingWriter { return &EscapingWriter{to: to} }

// Behind returns the writer that gets the escaped text.
func (w *EscapingWriter) Behind() io.Writer { return w.to }

// Write implements io.Writer.
func (w *EscapingWriter) Write(text []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, err := io.WriteString(w.to, Escape(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}
