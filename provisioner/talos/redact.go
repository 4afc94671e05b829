package talos

import (
	"encoding/base64"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/talos-provision/provision/internal/secret"
)

const (
	// hidden replaces a part of the config.
	hidden = "[hidden]"
	// longestReason limits how much of a node's message is kept, in bytes.
	longestReason = 4 << 10
	// shortestPiece is the length from which a value is hidden everywhere. Shorter values are only
	// hidden in quotes, because a text without every "80" would not be readable.
	shortestPiece = 4
)

// redactor removes the parts of a machine config from a node's messages about it (I9). Validators
// and YAML decoders quote the text that they cannot handle, and that may be a key. Everything that
// is not known to be harmless is hidden.
type redactor struct {
	// pieces are values that may be secret, longest first.
	pieces []string
	// harmless are values that may be shown, such as a version or a disk.
	harmless map[string]bool
	// secret are all values that may be secret, of any length.
	secret map[string]bool
	// all has every value that may be secret on its own line. It is used to look up quoted text.
	all string
	// strict means that the config is not known. Then quoted text is only shown if it is known to
	// be harmless.
	strict bool
}

func newRedactor(config []byte) *redactor {
	values := scalarsOf(config)
	r := &redactor{harmless: maps.Clone(generatedValues()), secret: map[string]bool{}}
	for _, v := range values {
		if v.harmless || generatedValues()[v.text] {
			r.harmless[v.text] = true
			continue
		}
		for _, piece := range piecesOf(v.text) {
			r.secret[piece] = true
		}
	}
	var all strings.Builder
	for piece := range r.secret {
		// A value that also appears in a harmless place, such as a name, is not secret.
		if r.harmless[piece] {
			continue
		}
		all.WriteString(piece + "\n")
		if len(piece) >= shortestPiece && !plain(piece) {
			r.pieces = append(r.pieces, piece)
		}
	}
	r.all = all.String()
	slices.SortFunc(r.pieces, func(a, b string) int { return len(b) - len(a) })
	return r
}

// plain reports whether a value is an ordinary word that sentences contain.
func plain(value string) bool {
	switch strings.ToLower(value) {
	case "true", "false", "null", "none", "create":
		return true
	case "trace", "debug", "info", "warn", "warning", "error", "fatal": // log levels
		return true
	}
	return false
}

// piecesOf returns the forms in which a value may be quoted: the whole value, each line, the text
// after a ':' or '=', each word that looks like a token, the same without base64, and escaped.
func piecesOf(value string) []string {
	pieces := []string{strings.TrimSpace(value)}
	for line := range strings.Lines(value) {
		line = strings.TrimSpace(line)
		pieces = append(pieces, line)
		for _, sign := range []string{":", "="} {
			if _, rest, ok := strings.Cut(line, sign); ok {
				pieces = append(pieces, strings.Trim(rest, " \t\"',;"))
			}
		}
	}
	if decoded, err := base64.StdEncoding.DecodeString(strings.TrimSpace(value)); err == nil && len(decoded) > 12 && utf8.Valid(decoded) {
		for line := range strings.Lines(string(decoded)) {
			pieces = append(pieces, strings.TrimSpace(line))
		}
	}
	for _, word := range longWord.FindAllString(value, -1) {
		if strings.ContainsFunc(word, unicode.IsDigit) && strings.ContainsFunc(word, unicode.IsLetter) && !innocent.MatchString(word) {
			pieces = append(pieces, word)
		}
	}
	for _, piece := range pieces {
		for range 2 { // Talos quotes the last line of a log, in which a program has quoted the value
			escaped := strconv.Quote(piece)
			if escaped = escaped[1 : len(escaped)-1]; escaped != piece {
				pieces, piece = append(pieces, escaped), escaped
			}
		}
	}
	return slices.DeleteFunc(pieces, func(p string) bool { return p == "" })
}

var (
	// longWord matches an item of a list or a part of a URL, which a program may repeat without the rest of its value.
	longWord = regexp.MustCompile(`[^\s"'=:,;@/?&()\[\]{}<>]{8,}`)
	// urlLogin and urlQuery match the parts of a URL that may be credentials, whichever key or redirect it came from.
	urlLogin = regexp.MustCompile(`(://)[^/\s"]+(@)`)
	urlQuery = regexp.MustCompile(`(://[^\s"?]+\?)[^\s"\\]+`)
)

// withoutCredentials is for every message of a node.
func withoutCredentials(text string) string {
	return urlQuery.ReplaceAllString(urlLogin.ReplaceAllString(text, "${1}"+hidden+"${2}"), "${1}"+hidden)
}

// unknownConfig returns the redactor for a message about a config that is not at hand. It hides all quoted text but some words.
func unknownConfig(harmless ...string) *redactor {
	return &redactor{strict: true, harmless: setOf(strings.Join(harmless, " "))}
}

// quoted matches quoted text: `…`, "…", '…'.
var quoted = regexp.MustCompile("`[^`]*`|\"(?:[^\"\\\\]|\\\\.)*\"|'[^']*'")

// clean returns text without the config's values, without control characters, and not too long.
func (r *redactor) clean(text string) string {
	text = keysOnly(printable(text)) // printable comes first, because it may remove characters inside of a value
	for _, piece := range r.pieces {
		text = secret.Hide(text, piece, hidden)
	}
	text = quoted.ReplaceAllStringFunc(withoutCredentials(text), func(q string) string {
		inner := q[1 : len(q)-1]
		if r.mayShow(inner) {
			return q
		}
		return q[:1] + hidden + q[len(q)-1:]
	})
	if len(text) > longestReason {
		text = strings.ToValidUTF8(text[:longestReason], "") + " [truncated]"
	}
	return strings.TrimSpace(text)
}

// mayShow reports whether quoted text is no part of a value that may be secret. YAML decoders cut
// long values and end them in "...".
func (r *redactor) mayShow(fragment string) bool {
	fragment = strings.TrimSpace(strings.TrimSuffix(fragment, "..."))
	if fragment == "" || r.harmless[fragment] || fragment == hidden {
		return true
	}
	if r.strict {
		return false
	}
	if len(fragment) < shortestPiece {
		return !r.secret[fragment] // such a short part of a longer value reveals nothing
	}
	return !strings.Contains(r.all, fragment)
}

// decoding is the message of Talos' strict decoder before it prints unknown keys.
const decoding = "unknown keys found during decoding:"

var keyLine = regexp.MustCompile(`^(\s*(?:- )*)([A-Za-z][\w.-]*):(?:\s|$)`)

// keysOnly removes the values from the YAML after "unknown keys found". A person needs the keys,
// but the values may be secret.
func keysOnly(text string) string {
	before, dump, found := strings.Cut(text, decoding)
	if !found {
		return text
	}
	var keys []string
	for line := range strings.Lines(dump) {
		if m := keyLine.FindStringSubmatch(line); m != nil {
			keys = append(keys, m[1]+m[2]+":")
		}
	}
	return before + decoding + "\n" + strings.Join(keys, "\n")
}

// printable removes control characters, because a terminal would execute them.
func printable(text string) string {
	return strings.Map(func(c rune) rune {
		if c == '\n' || c == '\t' || unicode.IsPrint(c) {
			return c
		}
		return -1
	}, strings.ToValidUTF8(text, "?"))
}
