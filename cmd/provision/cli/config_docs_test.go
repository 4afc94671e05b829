package cli

import (
	"os"
	"regexp"
	"testing"
)

// Users look up what they see on the screen of a server.
func TestWhatTheScreenShowsIsExplained(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../docs/reference/console-messages.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, shown := range []string{"PXE-E16", "PXE-E18", "PXE-E21", "PXE-E51", "PXE-E53", "PXE-E55", "PXE-E99", "No more network devices", "UEFI shell"} {
		row := regexp.MustCompile(`(?m)^\|[^|\n]*` + shown + `[^|\n]*\|\s*([^|\n]+?)\s*\|\s*([^|\n]+?)\s*\|$`).FindStringSubmatch(string(text))
		if row == nil || len(row[1]) < 10 || len(row[2]) < 10 {
			t.Errorf("no row explains the cause of %s and what to do: %q", shown, row)
		}
	}
}
