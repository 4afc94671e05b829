package discovery

import (
	"fmt"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
)

// surroundings is how many unchanged lines are shown around a change.
const surroundings = 3

// Diff returns the change of a file in the format of diff -u. An empty before means a new file.
func Diff(name string, before, after []byte) string {
	old, updated := splitLines(string(before)), splitLines(string(after))
	var b strings.Builder
	if len(old) == 0 {
		fmt.Fprintf(&b, "--- /dev/null\n+++ %s\n", name)
	} else {
		fmt.Fprintf(&b, "--- %s\n+++ %s\n", name, name)
	}
	// Without the heuristic for junk, the many equal lines of a long file still count as unchanged.
	for _, hunk := range difflib.NewMatcherWithJunk(old, updated, false, nil).GetGroupedOpCodes(surroundings) {
		first, last := hunk[0], hunk[len(hunk)-1]
		fmt.Fprintf(&b, "@@ -%s +%s @@\n", formatRange(first.I1, last.I2), formatRange(first.J1, last.J2))
		for _, op := range hunk {
			if op.Tag == 'e' {
				writeLines(&b, " ", old[op.I1:op.I2])
				continue
			}
			writeLines(&b, "-", old[op.I1:op.I2])
			writeLines(&b, "+", updated[op.J1:op.J2])
		}
	}
	return b.String()
}

// splitLines keeps the line breaks, so that a missing one at the end is a difference.
func splitLines(text string) []string {
	lines := strings.SplitAfter(text, "\n")
	if lines[len(lines)-1] == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}

func formatRange(start, end int) string {
	if start == end { // for an empty range, diff names the line before it
		return fmt.Sprintf("%d,0", start)
	}
	return fmt.Sprintf("%d,%d", start+1, end-start)
}

func writeLines(b *strings.Builder, prefix string, lines []string) {
	for _, line := range lines {
		b.WriteString(prefix + line)
		if !strings.HasSuffix(line, "\n") {
			b.WriteString("\n\\ No newline at end of file\n")
		}
	}
}
