package main

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/term"
)

// notRunYet stands for the state of a node on which no run has worked.
const notRunYet = "not run yet"

// statusFormat is a table of nodes.
type statusFormat struct {
	heading []string
	row     func(n heldNode, now time.Time) []string
	uncut   bool // long lines are not cut at the width of the terminal
}

var statusTable = statusFormat{
	heading: []string{"CLUSTER", "NODE", "HEALTH", "PROBED", "SYNC", "LAST JOB", "AGE", "ADDRESS", "MESSAGE"},
	row: func(n heldNode, now time.Time) []string {
		return []string{
			n.Cluster, n.Name, string(n.Health.Status), age(n.Health.Checked, now), string(n.Sync.Status),
			cmp.Or(n.State, notRunYet), age(n.Since, now), orDash(cmp.Or(n.Health.Address, n.Address)), n.summary(),
		}
	},
}

// statusTables has the other tables, by the value of --output.
var statusTables = map[string]statusFormat{
	"wide": {
		uncut: true,
		heading: slices.Concat(statusTable.heading[:5], []string{
			"COMPARED", "LAST JOB", "SINCE", "AGE", "USUAL", "ATTEMPTS", "ADDRESS", "TALOS", "MACHINE", "SERIAL", "BOARD SERIAL", "RUN", "MESSAGE",
		}),
		row: func(n heldNode, now time.Time) []string {
			row, since := statusTable.row(n, now), "-"
			if !n.Since.IsZero() {
				since = n.Since.Local().Format(time.DateTime)
			}
			return slices.Concat(row[:5], []string{
				age(n.Sync.Checked, now), row[5], since, row[6], orDash(usualText(n.Usual)), strconv.Itoa(n.Attempts), row[7], orDash(cmp.Or(n.Health.TalosVersion, n.TalosVersion)),
				orDash(strings.TrimSpace(n.Vendor + " " + n.Model)), orDash(n.Facts.Serial), orDash(n.Facts.BoardSerial), orDash(n.Run), row[8],
			})
		},
	},
	"name": {row: func(n heldNode, _ time.Time) []string { return []string{n.Cluster + "/" + n.Name} }},
}

// shows returns the nodes that belong in the table. -o name has those of -o json, and those on hold.
func (f statusFormat) shows(nodes []heldNode) []heldNode {
	return slices.DeleteFunc(slices.Clone(nodes), func(n heldNode) bool { return f.heading == nil && n.unlisted() && n.Hold == nil })
}

func (f statusFormat) print(w io.Writer, nodes []heldNode, withHeading bool) error {
	now := time.Now()
	rows := make([][]string, 0, len(nodes)+1)
	if withHeading {
		rows = append(rows, f.heading)
	}
	for _, n := range nodes {
		rows = append(rows, f.row(n, now))
	}
	terminal := terminalOf(w)
	if terminal == nil || f.uncut {
		return bareTable(w, rows)
	}
	// Each node has one line. A long message is cut, because it comes last.
	width, _, err := term.GetSize(int(terminal.Fd()))
	if err != nil || width < 2 {
		return bareTable(w, rows)
	}
	var text strings.Builder
	if err := bareTable(&text, rows); err != nil {
		return err
	}
	for line := range strings.Lines(text.String()) {
		if _, err := io.WriteString(w, cut(strings.TrimSuffix(line, "\n"), width)+"\n"); err != nil {
			return err
		}
	}
	return nil
}

// printRemedies prints each remedy once, with its cause and the nodes that need it.
func printRemedies(w io.Writer, nodes []heldNode) {
	severalClusters := slices.ContainsFunc(nodes, func(n heldNode) bool { return n.Cluster != nodes[0].Cluster })
	var all []trouble
	for _, n := range nodes {
		name := n.Name
		if severalClusters {
			name = n.Cluster + "/" + n.Name
		}
		if n.Health.Hint != "" && n.Hold == nil {
			all = append(all, trouble{[]string{name}, n.Health.Message, n.Health.Hint})
		}
		if n.Hint != "" {
			all = append(all, trouble{[]string{name}, cmp.Or(n.Cause, strings.ToLower(n.State)), n.Hint})
		}
	}
	printTroubles(w, gather(all))
}

// statusPoll is how often `status --watch` looks for changes.
const statusPoll = 2 * time.Second

// watchStatus prints the nodes whose state or message has changed, until ctx ends.
func (s *session) watchStatus(ctx context.Context, format statusFormat, picked func(cluster, node string) bool, shown []heldNode) error {
	ticker := time.NewTicker(statusPoll)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil // Ctrl-C ends the watching
		case <-ticker.C:
		}
		nodes, _, err := s.statusNodes(ctx, picked)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		}
		if err := format.print(s.out, format.shows(changedNodes(shown, nodes)), false); err != nil {
			return err
		}
		shown = nodes
	}
}

// changedNodes returns the nodes whose health, sync status, state, address or message is different now.
func changedNodes(before, now []heldNode) []heldNode {
	line := func(n heldNode) string {
		return strings.Join([]string{n.Cluster, n.Name, string(n.Health.Status), string(n.Sync.Status), n.State, n.Address, n.summary()}, "\n")
	}
	known := make(map[string]bool, len(before))
	for _, n := range before {
		known[line(n)] = true
	}
	return slices.DeleteFunc(slices.Clone(now), func(n heldNode) bool { return known[line(n)] })
}
