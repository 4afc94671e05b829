package board

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/internal/wording"
)

// The widths of the columns after the name, without the spaces between them.
const (
	stateWidth = 11 // Maintenance
	spanWidth  = 6  // 59m59s
	tryWidth   = 3
	barWidth   = 12
	wideEnough = 60 // from this width on, the screen has room for all columns
)

// view returns the text of the whole screen, with exactly its height.
func (m *model) view(now time.Time) string {
	m.refresh()
	m.scroll()
	now = m.clock(now)
	var lines []string
	if m.pane == paneNone {
		lines = append(m.head(now), m.list(now)...)
	} else {
		lines = m.paneView(now)
	}
	foot := m.foot()
	room := max(m.height-len(foot), 0)
	for len(lines) < room {
		lines = append(lines, "")
	}
	lines = append(lines[:room], foot...)
	return strings.Join(lines[:min(len(lines), m.height)], "\n")
}

// headLines returns the height of the head. On a low screen, the less important lines are left out.
func (m *model) headLines() int {
	switch {
	case m.height >= 7:
		return 3
	case m.height >= 5:
		return 2
	case m.height >= 3:
		return 1
	}
	return 0
}

func (m *model) head(now time.Time) []string {
	lines := []string{m.countLine(), m.titleLine(now), m.columns()}
	switch m.headLines() {
	case 3:
		return []string{lines[1], lines[0], lines[2]}
	case 2:
		return []string{lines[0], lines[2]}
	case 1:
		return lines[:1]
	}
	return nil
}

// titleLine returns the title, and how long the work has taken.
func (m *model) titleLine(now time.Time) string {
	elapsed := wording.Span(now.Sub(m.began))
	switch s := m.source; {
	case !s.Silent.IsZero():
		elapsed = "no response since " + s.Silent.Local().Format(time.TimeOnly)
	case !s.Ended.IsZero():
		elapsed = "ended after " + elapsed + ", " + clean(s.How)
	case m.finishing:
		elapsed = "finishing, " + elapsed
	case s.Progress != "":
		elapsed = clean(s.Progress) + m.theme.dot + elapsed
	}
	room := m.width - width(elapsed) - 1
	if room < 4 {
		return cut(elapsed, m.width, "")
	}
	title := m.theme.paint(styleHead, fit(clean(m.title), room, m.theme.ellipsis))
	if !m.source.Silent.IsZero() {
		elapsed = m.theme.paint(styleWarn, elapsed)
	}
	return title + " " + elapsed
}

// countLine returns how many nodes are in each state.
func (m *model) countLine() string {
	text := english.Plural(m.fleet.Len(), "node", "") + ": "
	if m.fleet.Len() == 1 {
		text = "1 node: "
	}
	if m.fleet.Len() == 0 {
		return cut("no node yet", m.width, m.theme.ellipsis)
	}
	left := m.width - len(text)
	painted := cut(text, m.width, "")
	for i, c := range m.counts {
		word := fmt.Sprintf("%d %s", c.Nodes, clean(c.State))
		if i > 0 {
			word = m.theme.dot + word
		}
		if width(word) > left {
			painted += cut(m.theme.ellipsis, left, "")
			break
		}
		left -= width(word)
		_, style := m.theme.state(Node{State: c.State})
		painted += m.theme.paint(style, word)
	}
	return painted
}

// nameWidth returns the width of the column with the names.
func (m *model) nameWidth() int { return min(m.longestName, max(m.width/3, 8)) }

func (m *model) columns() string {
	text := "    " + fit("NODE", m.nameWidth(), "") + " " + fit("STATE", stateWidth, "") + " " + fmt.Sprintf("%*s", spanWidth, "FOR")
	if m.width >= wideEnough {
		text += " TRY"
	}
	return m.theme.paint(styleFaint, cut(text+" MESSAGE", m.width, ""))
}

// list returns the lines of the list that are on the screen. The others are not formatted.
func (m *model) list(now time.Time) []string {
	if len(m.lines) == 0 && m.filter != "" {
		return []string{cut("  no node matches", m.width, m.theme.ellipsis)}
	}
	end := min(m.top+m.page(), len(m.lines))
	lines := make([]string, 0, end-m.top)
	for i := m.top; i < end; i++ {
		l := m.lines[i]
		if l.row == nil {
			lines = append(lines, m.theme.paint(styleHead, cut(clean(l.head), m.width, m.theme.ellipsis)))
			continue
		}
		lines = append(lines, m.nodeLine(l.row, i == m.chosen, now))
	}
	return lines
}

// nodeLine returns the line of a node.
func (m *model) nodeLine(r *row, chosen bool, now time.Time) string {
	marker := "  "
	if chosen && m.keys {
		marker = "> "
	}
	name := fit(clean(r.Name), m.nameWidth(), m.theme.ellipsis)
	if chosen && m.keys {
		name = m.theme.paint(styleChosen, name)
	}
	sign, style := m.theme.state(r.Node)
	used := 2 + 2 + m.nameWidth() + 1 + stateWidth + 1 + spanWidth + 1
	text := marker + m.theme.paint(style, sign) + " " + name + " " +
		m.theme.paint(style, fit(clean(r.State), stateWidth, m.theme.ellipsis)) + " " + fmt.Sprintf("%*s", spanWidth, r.span(now)) + " "
	if m.width >= wideEnough {
		try := ""
		if r.Attempts > 0 {
			try = strconv.Itoa(r.Attempts)
		}
		text += fmt.Sprintf("%*s ", tryWidth, try)
		used += tryWidth + 1
	}
	if used > m.width { // the screen is too narrow for columns
		return cut(marker+sign+" "+fit(clean(r.Name), m.nameWidth(), m.theme.ellipsis)+" "+clean(r.State), m.width, m.theme.ellipsis)
	}
	return text + m.message(r, m.width-used)
}

// span returns how long the node has been in its state.
func (r *row) span(now time.Time) string {
	if r.Since.IsZero() {
		return ""
	}
	return wording.Span(now.Sub(r.Since))
}

// message returns the status text of a node, with a bar during a download.
func (m *model) message(r *row, cells int) string {
	bar := ""
	if p := r.progress; p != nil && p.Total > 0 && cells >= 2*barWidth {
		bar = m.theme.bar(p.Bytes, p.Total, barWidth) + " "
		cells -= barWidth + 1
	}
	return bar + cut(clean(r.statusText()), cells, m.theme.ellipsis)
}

func (m *model) footLines() int {
	switch {
	case m.height < 2:
		return 0
	case m.logged > 0 && m.height >= 6:
		return 2
	}
	return 1
}

// foot returns the newest line of the log, and the keys.
func (m *model) foot() []string {
	lines := []string{m.keyLine()}
	if m.logged > 0 {
		prefix := "log: "
		if m.logged > 1 {
			prefix = fmt.Sprintf("log (%d): ", m.logged)
		}
		lines = []string{m.theme.paint(styleWarn, cut(prefix+clean(m.log[len(m.log)-1]), m.width, m.theme.ellipsis)), lines[0]}
	}
	return lines[len(lines)-m.footLines():]
}

// keyLine returns the last line of the screen: the filter that the person types, an answer, or the keys.
func (m *model) keyLine() string {
	switch {
	case m.typing:
		return cut("/"+m.filter, m.width-1, "")
	case m.notice != "":
		return m.theme.paint(styleWarn, cut(m.notice, m.width, m.theme.ellipsis))
	case !m.keys:
		return m.theme.paint(styleFaint, cut(m.moreBelow(), m.width, ""))
	}
	text := "? help"
	if longer := m.moreBelow() + "  " + text; m.moreBelow() != "" && width(longer) <= m.width {
		text = longer
	}
	for _, word := range m.keyWords() {
		if longer := text + "  " + word; width(longer) <= m.width {
			text = longer
		}
	}
	return m.theme.paint(styleFaint, cut(text, m.width, ""))
}

// moreBelow returns how many lines of the list are below the screen, in words.
func (m *model) moreBelow() string {
	if below := len(m.lines) - m.top - m.page(); m.pane == paneNone && below > 0 {
		return fmt.Sprintf("%d more below", below)
	}
	return ""
}

func (m *model) keyWords() []string {
	if m.pane != paneNone {
		return []string{"Esc back", "up/down scroll"}
	}
	words := []string{"/ filter", "s sort: " + m.order.String(), "Enter details"}
	if filter := m.filter; filter != "" {
		words[0] = fmt.Sprintf("filter %q: %d of %d, Esc all", clean(filter), m.shown, m.fleet.Len())
	}
	if m.owner {
		words = append(words, "^C interrupt", "q plain lines")
	} else {
		words = append(words, "q leave")
	}
	if m.logged > 0 {
		words = append(words, "l log")
	}
	return words
}
