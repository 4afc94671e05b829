package board

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
)

// paneView returns the lines of the open pane, from the line to which it has been scrolled.
func (m *model) paneView(now time.Time) []string {
	var lines []string
	switch m.pane {
	case paneNode:
		if r := m.node(); r != nil {
			lines = m.detail(r, now)
		}
	case paneLog:
		lines = m.logPane()
	case paneHelp, paneNone:
		lines = m.helpPane()
	}
	m.paneTop = min(m.paneTop, max(len(lines)-max(m.height-m.footLines(), 1), 0))
	return lines[m.paneTop:]
}

// detail returns everything that is known of a node.
func (m *model) detail(r *row, now time.Time) []string {
	sign, style := m.theme.state(r.Node)
	title := fmt.Sprintf("%s %s of %s: %s", sign, clean(r.Name), clean(r.Cluster), clean(r.State))
	if span := r.span(now); span != "" {
		title += " for " + span
	}
	if r.Attempts > 0 {
		title += fmt.Sprintf(", power cycled %s in this run", times(r.Attempts))
	}
	var lines []string
	for _, l := range wrap(title, m.width, 2) {
		lines = append(lines, m.theme.paint(style, l))
	}
	if r.statusText() != "" {
		lines = append(lines, wrap("  "+m.message(r, 1<<20), m.width, 4)...)
	}
	if r.Cause != "" {
		lines = append(lines, wrap("  cause: "+clean(r.Cause), m.width, 4)...)
	}
	if r.Hint != "" {
		lines = append(lines, wrap("  -> "+clean(r.Hint), m.width, 5)...)
	}
	return append(append(lines, m.facts(r)...), m.events(r, now.Location())...)
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

// addFacts adds the facts that were looked up to their node.
func (m *model) addFacts(f lookupResult) {
	if f.err != nil {
		m.notice = cut(clean("cannot load more details: "+f.err.Error()), m.width, m.theme.ellipsis)
	}
	if r := m.fleet.byID[f.cluster+"/"+f.node]; r != nil && len(f.facts) > 0 {
		r.lookedUp = f.facts
	}
}

// facts returns the lines with the facts of a node.
func (m *model) facts(r *row) []string {
	var facts []Fact
	for _, f := range slices.Concat(r.Facts, r.lookedUp) {
		if f.Value != "" && !slices.Contains(facts, f) {
			facts = append(facts, f)
		}
	}
	if len(facts) == 0 {
		return nil
	}
	labels := 0
	for _, f := range facts {
		labels = max(labels, width(f.Label))
	}
	lines := []string{""}
	for _, f := range facts {
		lines = append(lines, wrap("  "+fit(f.Label, labels, "")+"  "+clean(f.Value), m.width, min(labels+4, m.width/2))...)
	}
	return lines
}

// events returns the lines with the events of a node, the newest first.
func (m *model) events(r *row, zone *time.Location) []string {
	lines := []string{"", m.theme.paint(styleHead, "Events, newest first")}
	for _, e := range slices.Backward(r.events) {
		text := e.Message
		if e.Error != "" {
			text += ": " + e.Error
		}
		head := "  " + e.Time.In(zone).Format(time.TimeOnly) + "  " + fit(clean(e.State), stateWidth, m.theme.ellipsis) + " "
		sentence, _, _ := strings.Cut(text, "\n  ") // an error may end with a table
		lines = append(lines, wrap(head+clean(sentence), m.width, min(len(head), m.width/3))...)
		for _, row := range strings.Split(text[len(sentence):], "\n")[1:] {
			lines = append(lines, wrap("    "+wording.EscapeLine(row), m.width, 8)...)
		}
	}
	if len(r.events) == 0 {
		lines = append(lines, "  none yet")
	}
	return lines
}

func (m *model) logPane() []string {
	lines := []string{m.theme.paint(styleHead, fmt.Sprintf("Log, newest first (%d lines)", m.logged))}
	for _, l := range slices.Backward(m.log) {
		lines = append(lines, wrap(clean(l), m.width, 2)...)
	}
	return lines
}

func (m *model) helpPane() []string {
	leave, interrupt := "stop watching; the run continues", "the same"
	if m.owner {
		leave, interrupt = "leave the board; the run continues here in plain lines", "stop the run at a resumable point; twice: immediately"
	}
	table := [][2]string{
		{"up down j k", "move"},
		{"PgUp PgDn", "a screen up or down"},
		{"Home End g G", "to the first or the last node"},
		{"/", "show only nodes that match: name, state, cause or any text"},
		{"Esc", "show all nodes again; close the open pane"},
		{"s", "sort by name, state, time in state, failed first"},
		{"Enter", "node details and events"},
		{"l", "the log"},
		{"Ctrl-L", "redraw the screen"},
		{"q", leave},
		{"Ctrl-C", interrupt},
	}
	lines := []string{m.theme.paint(styleHead, "Keys")}
	for _, entry := range table {
		lines = append(lines, wrap("  "+fit(entry[0], 13, "")+entry[1], m.width, min(15, m.width/3))...)
	}
	lines = append(lines, "", m.theme.paint(styleHead, "Signs"))
	signs := fmt.Sprintf("  %s failed  %s held  %s done  %s in progress  %s pending", m.theme.failed, m.theme.held, m.theme.done, m.theme.work, m.theme.pending)
	return append(lines, wrap(signs, m.width, 2)...)
}
