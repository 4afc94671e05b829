package taloslab

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// commitLog is what `app commit` writes.
const commitLog = "commits"

// Commits is what the clients of a database have seen.
type Commits struct {
	// Rows has the ID of each row whose commit was acknowledged, oldest first.
	Rows []int64
	// Outages each last from the start of a failed attempt to that of the next one that succeeded.
	Outages []Outage
}

// Outage is a time in which the database refused writes.
type Outage struct {
	Start    time.Time
	Duration time.Duration
	// Error is that of its first attempt.
	Error string
}

// attempt is a line of commitLog. Its ID is its start in nanoseconds.
type attempt struct {
	id     int64
	result string
}

// Commits returns what has happened since the database was started.
func (d *Database) Commits() Commits {
	l := d.cluster.lab
	l.t.Helper()
	var logs strings.Builder
	for _, n := range d.cluster.clients() {
		logs.WriteString(n.readLog(commitLog))
	}

	attempts, err := parseAttempts(logs.String())
	l.check(err)

	return summarize(attempts)
}

// parseAttempts returns them in the order of their starts.
func parseAttempts(log string) ([]attempt, error) {
	var attempts []attempt
	for line := range strings.Lines(log) {
		subject, result, _ := strings.Cut(strings.TrimSpace(line), " ")
		id, err := strconv.ParseInt(subject, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("reading the log of commits: %w", err)
		}

		attempts = append(attempts, attempt{id, result})
	}

	slices.SortFunc(attempts, func(a, b attempt) int { return cmp.Compare(a.id, b.id) })
	return attempts, nil
}

func summarize(attempts []attempt) Commits {
	var commits Commits
	var open *Outage
	for _, a := range attempts {
		start := time.Unix(0, a.id)
		if open != nil {
			open.Duration = start.Sub(open.Start)
		}

		switch {
		case a.result == "ok":
			commits.Rows = append(commits.Rows, a.id)
			open = nil
		case open == nil:
			commits.Outages = append(commits.Outages, Outage{Start: start, Error: a.result})
			open = &commits.Outages[len(commits.Outages)-1]
		}
	}

	return commits
}
