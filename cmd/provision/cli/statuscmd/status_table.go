package statuscmd

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

// notRunYet stands for the state of a node on which no run has worked.
const notRunYet = "not run yet"

// outputName is the value of --output that only lists the nodes.
const outputName = "name"

// statusFormat is a table of nodes.
type statusFormat struct {
	heading []string
	row     func(n heldNode, now time.Time) []string
	uncut   bool // long lines are not cut at the width of the terminal
	// forPeople means that no script reads it, so that it may be printed before all is known.
	forPeople bool
}

// chooseFormat returns the table for the value of --output.
func chooseFormat(output string, noHeaders bool, nodes []heldNode) statusFormat {
	switch other, known := statusTables[output]; {
	case known:
		return other
	case noHeaders:
		return statusTable
	}

	return overviewTable(len(listClusters(nodes)) > 1)
}

// Scripts read these tables by position, so new columns go just before MESSAGE, which is free text.
var statusTable = statusFormat{
	heading: []string{"CLUSTER", "NODE", "LAST JOB", "SINCE", "AGE", "ATTEMPTS", "ADDRESS", "HEALTH", "PROBED", "SYNC", "MESSAGE"},
	row: func(n heldNode, now time.Time) []string {
		since := "-"
		if !n.Since.IsZero() {
			since = n.Since.Local().Format(time.DateTime)
		}
		return []string{
			n.Cluster, n.Name, n.lastJob(), since, session.Age(n.Since, now), strconv.Itoa(n.Attempts), session.OrDash(cmp.Or(n.Health.Address, n.Address)),
			string(n.Health.Status), session.Age(n.Health.Checked, now), string(n.Sync.Status), session.OrDash(n.summary()),
		}
	},
}

// statusTables has the other tables, by the value of --output.
var statusTables = map[string]statusFormat{
	"wide": {
		uncut: true,
		heading: slices.Concat(statusTable.heading[:5], []string{"USUAL"}, statusTable.heading[5:7],
			[]string{"TALOS", "MACHINE", "SERIAL", "BOARD SERIAL", "RUN"}, statusTable.heading[7:10],
			[]string{"COMPARED", "ROLE", "KUBERNETES", "MESSAGE"}),
		row: func(n heldNode, now time.Time) []string {
			row := statusTable.row(n, now)
			machine := []string{
				session.OrDash(cmp.Or(n.Health.TalosVersion, n.TalosVersion)), session.OrDash(strings.TrimSpace(n.Vendor + " " + n.Model)),
				session.OrDash(n.Facts.Serial), session.OrDash(n.Facts.BoardSerial), session.OrDash(n.Run),
			}
			last := []string{session.Age(n.Sync.Checked, now), session.OrDash(n.role()), session.OrDash(n.Health.KubernetesVersion), row[10]}
			return slices.Concat(row[:5], []string{session.OrDash(usualText(n.Usual))}, row[5:7], machine, row[7:10], last)
		},
	},
	outputName: {row: func(n heldNode, _ time.Time) []string { return []string{n.Cluster + "/" + n.Name} }},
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
	terminal := session.TerminalOf(w)
	if terminal == nil || f.uncut {
		return session.BareTable(w, rows)
	}
	// Each node has one line. A long message is cut, because it comes last.
	width, _, err := term.GetSize(int(terminal.Fd()))
	if err != nil || width < 2 {
		return session.BareTable(w, rows)
	}
	var text strings.Builder
	if err := session.BareTable(&text, rows); err != nil {
		return err
	}
	for line := range strings.Lines(text.String()) {
		if _, err := io.WriteString(w, session.Cut(strings.TrimSuffix(line, "\n"), width)+"\n"); err != nil {
			return err
		}
	}
	return nil
}

// printRemedies prints each remedy once, with its cause and the nodes that need it.
func printRemedies(w io.Writer, nodes []heldNode) {
	severalClusters := slices.ContainsFunc(nodes, func(n heldNode) bool { return n.Cluster != nodes[0].Cluster })
	var all, stale []session.Trouble // each stale node keeps its own command
	for _, n := range nodes {
		name := n.Name
		if severalClusters {
			name = n.Cluster + "/" + n.Name
		}
		if n.StaleEtcd != nil { // it replaces the hints of earlier jobs, such as a power-on
			stale = append(stale, session.Trouble{Nodes: []string{name}, Reason: n.StaleEtcd.Text(), Hint: n.StaleEtcd.Remedy()})
			continue
		}
		if n.Health.Hint != "" && n.Hold == nil {
			all = append(all, session.Trouble{Nodes: []string{name}, Reason: n.Health.Message, Hint: n.Health.Hint})
		}
		if n.Hint != "" {
			all = append(all, session.Trouble{Nodes: []string{name}, Reason: cmp.Or(n.Cause, strings.ToLower(n.lastJob())), Hint: n.Hint})
		}
	}
	session.PrintTroubles(w, append(stale, session.Gather(all)...))
}
