package reference

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// optionalColumns may have a dash, where nothing applies.
	optionalColumns = []string{"default", "when", "note"}
	// proseColumns explain something, so a single word in them is a name from the code.
	proseColumns = []string{"meaning", "fix", "hint", "what to do"}
	openEnd      = regexp.MustCompile(`([;,:(]| (and|or|the|an|then run))$`)
	oneName      = regexp.MustCompile(`^\w+$`)
)

func TestNoCellOfTheReferenceIsEmptyOrCutOff(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"../../reference/*.md", "../../reference/cli/*.md"} {
		pages, err := filepath.Glob(pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, page := range pages {
			checkTables(t, page)
		}
	}
}

func checkTables(t *testing.T, page string) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	isGenerated := strings.Contains(string(text), "UPDATE=1") || filepath.Base(filepath.Dir(page)) == "cli"
	if !isGenerated {
		return
	}
	var columns []string
	for i, line := range strings.Split(string(text), "\n") {
		cells := splitRow(line)
		switch {
		case cells == nil, columns == nil:
			columns = cells
		case len(cells) != len(columns):
			t.Errorf("%s:%d has %d cells, want %d", page, i+1, len(cells), len(columns))
		default:
			for j, cell := range cells {
				if !isWhole(columns[j], cell) {
					t.Errorf("%s:%d: %q of %s is missing or cut off: %q", page, i+1, columns[j], cells[0], cell)
				}
			}
		}
	}
}

// splitRow returns the cells of a line, or nil if it is not in a table.
func splitRow(line string) []string {
	row, isRow := strings.CutPrefix(line, "|")
	if !isRow {
		return nil
	}
	row = strings.ReplaceAll(row, `\|`, "/")
	cells := strings.Split(strings.TrimSuffix(row, "|"), "|")
	for i, cell := range cells {
		cells[i] = strings.TrimSpace(cell)
	}
	return cells
}

func isWhole(column, cell string) bool {
	switch {
	case cell == "-":
		return slices.Contains(optionalColumns, column)
	case slices.Contains(proseColumns, column) && oneName.MatchString(cell):
		return cell == "nothing"
	}
	return cell != "" && !openEnd.MatchString(cell) && strings.Count(cell, "`")%2 == 0
}
