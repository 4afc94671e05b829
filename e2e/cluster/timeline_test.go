package cluster_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// logTurn shows where the time of a node's turn goes: its events and those of the whole cluster, each with the
// time until the next event of any node.
func logTurn(t testing.TB, l *taloslab.Lab, n *taloslab.Node) {
	t.Helper()
	events := readEvents(t, l)

	var timeline strings.Builder
	for i, e := range events {
		if e.Node != n.Name && e.Node != "" {
			continue
		}

		next := events[min(i+1, len(events)-1)]
		lasted := next.Time.Sub(e.Time)
		clock := e.Time.Local().Format(time.TimeOnly + ".0")
		fmt.Fprintf(&timeline, "%s %6.1f s  %-12s %-10s %s\n", clock, lasted.Seconds(), e.Subject(), e.State, e.Message)
	}

	t.Logf("the turn of %s:\n%s", n.Name, &timeline)
}

func readEvents(t testing.TB, l *taloslab.Lab) (events []store.Event) {
	t.Helper()
	for line := range strings.Lines(shell(l, "provision events -o json")) {
		var e store.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("reading the event %q: %v", line, err)
		}

		events = append(events, e)
	}

	return events
}
