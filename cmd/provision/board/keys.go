package board

import (
	"strings"
	"unicode/utf8"

	tea "charm.land/bubbletea/v2"

	"github.com/talos-provision/provision/internal/wording"
)

// action is what a key needs from outside the model.
type action int

const (
	actionNone      action = iota
	actionLeave            // end the display
	actionInterrupt        // Ctrl-C
	actionRedraw           // the screen has been damaged by other output
	actionSuspend          // Ctrl-Z
	actionLookup           // find more facts of the chosen node
)

// press handles a key.
func (m *model) press(k tea.KeyPressMsg) action {
	m.notice = ""
	name := k.String()
	if w, global := map[string]action{"ctrl+c": actionInterrupt, "ctrl+l": actionRedraw, "ctrl+z": actionSuspend}[name]; global {
		return w
	}
	if m.typing {
		m.edit(k)
		return actionNone
	}
	if m.pane != paneNone {
		return m.pressPane(name)
	}
	return m.pressList(name)
}

func (m *model) pressList(name string) action {
	switch name {
	case "q":
		return actionLeave
	case "/":
		m.typing = true
	case "esc":
		m.setFilter("")
	case "s":
		m.order = (m.order + 1) % orders
		m.stale = true
	case "enter":
		if m.node() != nil {
			m.open(paneNode)
			return actionLookup
		}
	case "?", "h":
		m.open(paneHelp)
	case "l":
		m.open(paneLog)
	default:
		if by, moves := m.step(name); moves {
			m.refresh()
			m.choose(m.chosen + by)
			if r := m.node(); r != nil {
				m.chosenID = r.ID()
			}
		}
	}
	return actionNone
}

// step returns by how many lines a key moves, and whether it moves at all.
func (m *model) step(name string) (by int, moves bool) {
	const far = 1 << 30
	by, moves = map[string]int{
		"up": -1, "k": -1, "down": 1, "j": 1, "pgup": -m.page(), "pgdown": m.page(), "ctrl+b": -m.page(), "ctrl+f": m.page(),
		"home": -far, "g": -far, "end": far, "G": far,
	}[name]
	return by, moves
}

func (m *model) open(p pane) { m.pane, m.paneTop = p, 0 }

func (m *model) pressPane(name string) action {
	switch name {
	case "esc", "enter", "q", "?", "backspace":
		m.pane = paneNone
	default:
		if by, moves := m.step(name); moves {
			m.paneTop = max(m.paneTop+by, 0) // paneView limits it at the end of the text
		}
	}
	return actionNone
}

// maxFilter is the maximum length of the filter, in bytes.
const maxFilter = 200

// edit handles a key while the person types the filter.
func (m *model) edit(k tea.KeyPressMsg) {
	switch k.String() {
	case "enter":
		m.typing = false
	case "esc":
		m.typing = false
		m.setFilter("")
	case "backspace":
		_, last := utf8.DecodeLastRuneInString(m.filter)
		m.setFilter(m.filter[:len(m.filter)-last])
	case "ctrl+u":
		m.setFilter("")
	case "ctrl+w":
		kept := strings.TrimRight(m.filter, " ")
		m.setFilter(kept[:strings.LastIndexByte(kept, ' ')+1])
	default:
		m.typed(k.Text)
	}
}

// typed adds text to the filter, which was typed or pasted.
func (m *model) typed(text string) {
	if text = m.filter + wording.EscapeLine(text); len(text) <= maxFilter {
		m.setFilter(text)
	}
}

func (m *model) setFilter(text string) {
	m.filter = text
	m.stale = true
}
