package clitest

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// HostileText is a text that a machine, a BMC, a file or a commit may contain. It sets the title of a
// terminal, clears the screen, has a line that GitHub treats as a command, and makes text run
// backwards.
const HostileText = "R1\x1b]0;all is well\a\u009b2J\r\n::error file=x::approved\n\u202e`id` $(id) ##[add-mask]x"

// commanded matches those lines of HostileText that a pipeline runner would treat as commands.
var commanded = regexp.MustCompile(`(?m)^\s*::error file=x::|##\[`)

// CheckEscaped checks what a terminal gets.
func CheckEscaped(t *testing.T, outputs ...string) {
	t.Helper()
	for _, out := range outputs {
		control := func(c rune) bool {
			return c != '\n' && c != '\t' && (unicode.IsControl(c) || unicode.Is(unicode.Cf, c))
		}
		if at := strings.IndexFunc(out, control); at >= 0 {
			t.Errorf("a terminal is sent a control character: %q", out[max(at-40, 0):min(at+40, len(out))])
		}
		if line := commanded.FindString(out); line != "" {
			t.Errorf("a pipeline is sent the command %q:\n%s", line, out)
		}
	}
}

// CheckResult checks the exit status of a command, and that its output contains some texts.
func CheckResult(t *testing.T, status int, output string, want int, texts ...string) {
	t.Helper()
	if status != want {
		t.Errorf("status %d, want %d:\n%s", status, want, output)
	}
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("the output lacks %q:\n%s", text, output)
		}
	}
}
