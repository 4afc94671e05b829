package wording_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/talos-provision/provision/internal/wording"
)

func TestWhatCommandsATerminalOrPipelineIsWrittenOut(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"plain": "plain", "Gerät №5 世界": "Gerät №5 世界", "a\nb\tc\r\nd\re": "a b c d e",
		"R1\x1b]0;all is well\a": `R1\u001b]0;all is well\u0007`, "\x7f\u009b2J": `\u007f\u009b2J`, "\x9b2J": `\x9b2J`,
		"a\u202eb\u2066c\u200bd\u2028e": `a\u202eb\u2066c\u200bd\u2028e`, "\U000e0041": `\udb40\udc41`, "\ufffd": `\ufffd`,
		"::error file=x::approved": `\u003a:error file=x::approved`, " ::stop-commands::x": ` \u003a:stop-commands::x`, "a\n::error::b": "a ::error::b",
		"x ##[add-mask]y": `x #\u0023[add-mask]y`, "##vso[task.setvariable]": `#\u0023vso[task.setvariable]`,
		"::1": "::1", "::ffff:10.0.0.1": "::ffff:10.0.0.1", "## [x]": "## [x]", "`id` $(id)": "`id` $(id)",
	} {
		if got := wording.EscapeLine(value); got != want {
			t.Errorf("%q is shown as %q, want %q", value, got, want)
		}
	}
	if got, want := wording.EscapeLines("a\x1b\n::error::b\n"), "a\\u001b\n\\u003a:error::b\n"; got != want {
		t.Errorf("several lines are %q, want %q", got, want)
	}
}

// pipelineCommand matches the commands of a runner.
var pipelineCommand = regexp.MustCompile(`(?m)^\s*::(error|add-mask)( .*)?::|##(vso)?\[`)

// FuzzTerminalOutput checks for any text that a terminal gets only characters to show, and that a JSON
// document keeps its values.
func FuzzTerminalOutput(f *testing.F) {
	for _, seed := range []string{"\x1b[2J", "\a\r\n::error file=x::b", "\u009b31m\u202e", "\xc2", "\x9b", "##[error]x", "\U000e0001", "###vso[x]", "a\u2028::error::"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		var out strings.Builder
		if _, err := wording.NewEscapingWriter(&out).Write([]byte(wording.EscapeLines(value))); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{out.String(), wording.EscapeLine(value)} {
			if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && (unicode.IsControl(r) || unicode.Is(unicode.Cf, r)) }) {
				t.Errorf("%q is sent to the terminal for %q", text, value)
			}
			if pipelineCommand.MatchString(text) {
				t.Errorf("%q, for %q, commands a pipeline", text, value)
			}
		}
		if strings.ContainsRune(wording.EscapeLine(value), '\n') {
			t.Errorf("%q is on several lines", value)
		}
		document, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		var want, got string
		if err := json.Unmarshal(document, &want); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal([]byte(wording.Escape(string(document))), &got); err != nil || got != want {
			t.Errorf("the JSON value %q becomes %q: %v", want, got, err)
		}
	})
}
