package board

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// model has everything that the screen shows. Its methods do not use the terminal.
type model struct {
	fleet *Fleet
	title string
	began time.Time
	theme theme
	keys  bool // there is a keyboard
	owner bool // Ctrl-C interrupts the run, and does not only end the display

	width, height int

	typing bool
	filter string // words that the shown nodes must contain
	order  order

	lines       []line // the list, in its order
	counts      []count
	shown       int    // nodes among the lines
	longestName int    // length of the longest name
	version     uint64 // version of the fleet that lines shows
	stale       bool   // lines must be made again for another reason

	chosen   int    // index into lines
	chosenID string // ID of the node that the person has chosen; "" chooses the first one
	top      int    // first line on the screen

	pane    pane
	paneTop int

	log       []string // the newest lines, at most keptLines
	logged    int      // how many lines there were
	notice    string   // answer to a key, shown until the next one
	finishing bool
	source    Source
}

// about changes the source, and returns true if it differs from the previous one.
func (m *model) about(s Source) bool {
	if s == m.source {
		return false
	}
	m.source = s
	if s.Title != "" {
		m.title = s.Title
	}
	if !s.Began.IsZero() {
		m.began = s.Began
	}
	return true
}

// clock returns the time from which durations are calculated. It stops when the work has ended or nobody
// reports it.
func (m *model) clock(now time.Time) time.Time {
	for _, last := range []time.Time{m.source.Ended, m.source.Silent} {
		if !last.IsZero() && last.Before(now) {
			now = last
		}
	}
	return now
}

// line is a line of the list: a node, or the heading of a cluster.
type line struct {
	row  *row
	head string
}

// order says by what the list is sorted within each cluster.
type order int

const (
	byName order = iota
	byState
	byTime
	byFailure
	orders // the number of orders
)

func (o order) String() string {
	return [...]string{"name", "state", "time in state", "failed first"}[o]
}

// pane is a page that covers the list.
type pane int

const (
	paneNone pane = iota
	paneNode
	paneHelp
	paneLog
)

// keptLines is how many lines of the log the board keeps.
const keptLines = 200

func newModel(o Options) *model {
	m := &model{
		fleet: NewFleet(o.Nodes), title: o.Title, began: o.Began, theme: newTheme(o.Color, o.ASCII),
		keys: o.In != nil, owner: o.Interrupt != nil, width: 80, height: 24, stale: true,
	}
	for _, e := range o.Events {
		if m.fleet.knows(e.Cluster, e.Node) {
			m.fleet.recall(e)
		}
	}
	if m.began.IsZero() {
		m.began = o.Now()
	}
	return m
}

func (m *model) resize(width, height int) {
	m.width, m.height = max(width, 1), max(height, 1)
}

// addLog adds a line to the log.
func (m *model) addLog(text string) {
	if len(m.log) == keptLines {
		m.log = slices.Delete(m.log, 0, 1)
	}
	m.log = append(m.log, text)
	m.logged++
}

// refresh makes the lines of the list again if something has changed.
func (m *model) refresh() {
	if m.version == m.fleet.version && !m.stale {
		return
	}
	m.version, m.stale = m.fleet.version, false
	rows := m.matching()
	slices.SortFunc(rows, m.order.compare)
	m.counts, m.shown = m.fleet.Counts(), len(rows)
	m.lines = m.lines[:0]
	several := m.clusters() > 1
	for i, r := range rows {
		if several && (i == 0 || rows[i-1].Cluster != r.Cluster) {
			m.lines = append(m.lines, line{head: r.Cluster})
		}
		m.lines = append(m.lines, line{row: r})
	}
	m.keepChoice()
}

// matching returns the nodes that contain every word of the filter. It also measures the names of all
// nodes.
func (m *model) matching() []*row {
	words := strings.Fields(strings.ToLower(m.filter))
	rows := make([]*row, 0, len(m.fleet.rows))
	m.longestName = len("NODE")
	for _, r := range m.fleet.rows {
		m.longestName = max(m.longestName, len(r.Name)) // all nodes count, so that a filter does not move the columns
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(r.matches, w) }) {
			rows = append(rows, r)
		}
	}
	return rows
}

func (m *model) clusters() int {
	n := 0
	for i, r := range m.fleet.rows {
		if i == 0 || r.Cluster != m.fleet.rows[0].Cluster {
			if n++; n > 1 {
				break
			}
		}
	}
	return n
}

// compare compares two nodes for sorting. The nodes of a cluster stay together, and equal nodes are
// sorted by name.
func (o order) compare(a, b *row) int {
	if c := cmp.Compare(a.Cluster, b.Cluster); c != 0 {
		return c
	}
	c := 0
	switch o {
	case byState:
		c = cmp.Compare(rank(a.State), rank(b.State))
	case byTime:
		c = a.Since.Compare(b.Since)
	case byFailure:
		c = cmp.Compare(a.urgency(), b.urgency())
	case byName, orders:
	}
	return cmp.Or(c, cmp.Compare(a.Name, b.Name))
}

// urgency returns the position of a node in the order "failed first". Nodes that are done come last.
func (r *row) urgency() int {
	switch {
	case r.State == stateFailed:
		return 0
	case r.State == stateHeld:
		return 1
	case r.done():
		return 3
	}
	return 2
}

// keepChoice finds the chosen node again after the list has changed.
func (m *model) keepChoice() {
	if m.chosenID != "" {
		if at := slices.IndexFunc(m.lines, func(l line) bool { return l.row != nil && l.row.ID() == m.chosenID }); at >= 0 {
			m.chosen = at
			return
		}
	} else {
		m.chosen = 0
	}
	m.choose(m.chosen)
}

// choose chooses a line. If it has no node, it chooses the next one that has.
func (m *model) choose(at int) {
	at = min(max(at, 0), max(len(m.lines)-1, 0))
	if at < len(m.lines) && m.lines[at].row == nil {
		if at < m.chosen && at > 0 {
			at--
		} else {
			at++ // the heading of a cluster is followed by a node
		}
	}
	m.chosen = at
}

// node returns the chosen node, or nil if the list is empty.
func (m *model) node() *row {
	if m.chosen < len(m.lines) {
		return m.lines[m.chosen].row
	}
	return nil
}

// page returns how many lines of the list the screen can show.
func (m *model) page() int {
	return max(m.height-m.headLines()-m.footLines(), 1)
}

// scroll moves the list so that the chosen line is on the screen.
func (m *model) scroll() {
	page := m.page()
	m.top = min(m.top, m.chosen, max(len(m.lines)-page, 0))
	m.top = max(m.top, m.chosen-page+1, 0)
	if m.chosen == 1 && m.lines[0].row == nil && page > 1 {
		m.top = 0 // also show the heading of the first cluster
	}
}
