package board

import (
	"strings"

	"charm.land/lipgloss/v2"

	"github.com/talos-provision/provision/internal/wording"
)

// clean returns text from a machine on one line and without control characters, as a cell of the board
// needs it.
func clean(text string) string { return strings.TrimSpace(wording.EscapeLine(text)) }

// plain returns true if each byte of the text is a printable ASCII character, and therefore one cell
// wide.
func plain(text string) bool {
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return false
		}
	}
	return true
}

func width(text string) int {
	if plain(text) {
		return len(text)
	}
	return lipgloss.Width(text)
}

// cut shortens clean text to a number of cells, and marks that with the ellipsis.
func cut(text string, cells int, ellipsis string) string {
	if width(text) <= cells {
		return text
	}
	room := cells - width(ellipsis)
	if room <= 0 {
		ellipsis, room = "", max(cells, 0)
	}
	for i, r := range text {
		if room -= width(string(r)); room < 0 {
			return text[:i] + ellipsis
		}
	}
	return text
}

// fit shortens clean text to a number of cells, or fills it up with spaces.
func fit(text string, cells int, ellipsis string) string {
	text = cut(text, cells, ellipsis)
	return text + strings.Repeat(" ", max(cells-width(text), 0))
}

// wrap breaks clean text into lines of a number of cells, at spaces if possible. The lines after the
// first one are indented.
func wrap(text string, cells, indent int) []string {
	cells = max(cells, 1)
	if indent >= cells {
		indent = 0
	}
	var lines []string
	for width(text) > cells {
		head := cut(text, cells, "")
		if head == "" { // a character wider than the screen
			break
		}
		if at := strings.LastIndexByte(head, ' '); at > indent && !strings.HasPrefix(text[len(head):], " ") {
			head = head[:at]
		}
		lines = append(lines, head)
		text = strings.Repeat(" ", indent) + strings.TrimLeft(text[len(head):], " ")
	}
	return append(lines, text)
}
