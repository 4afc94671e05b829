package session

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// OrDash returns s, or a dash if s is empty.
func OrDash(s string) string {
	return cmp.Or(s, "-")
}

// RecordedRow returns the row of a node in its last known state.
func RecordedRow(r store.Node) board.Node {
	return board.Node{
		Cluster: r.Cluster, Name: r.Name, State: r.State, Since: r.Since, Attempts: r.Attempts,
		Message: r.Message, Error: r.Error, Hint: r.Hint, Cause: r.Cause,
		Facts: []board.Fact{
			{Label: "address", Value: r.Address},
			{Label: "machine", Value: strings.TrimSpace(r.Vendor + " " + r.Model)},
			{Label: "serial", Value: r.Facts.Serial},
			{Label: "board serial", Value: r.Facts.BoardSerial},
			{Label: "UUID", Value: r.Facts.UUID},
			{Label: "MACs", Value: strings.Join(r.Facts.MACs, ", ")},
			{Label: "Talos", Value: r.TalosVersion},
			{Label: "install disk", Value: r.InstallDisk},
		},
	}
}

// LookupBy returns a function that asks a daemon for more facts of a node.
func LookupBy(from daemon.Client) func(ctx context.Context, cluster, node string) ([]board.Fact, error) {
	return func(ctx context.Context, cluster, node string) ([]board.Fact, error) {
		d, err := from.Detail(ctx, cluster, node)
		if err != nil {
			return nil, err
		}
		return detailFacts(d), nil
	}
}

// detailFacts returns the facts of a node from the state and the inventory.
func detailFacts(d api.NodeDetail) []board.Fact {
	facts := []board.Fact{{Label: "conflict", Value: d.Conflict}}
	if h := d.Hold; h != nil {
		facts = append(facts, board.Fact{Label: "held by", Value: fmt.Sprintf("%s: %s", h.By, h.Reason)})
	}
	if r := d.Record; r != nil {
		facts = append(facts, RecordedRow(*r).Facts...)
	}
	i := d.Inventory
	if i == nil {
		return facts
	}
	labels := make([]string, 0, len(i.Labels))
	for _, key := range slices.Sorted(maps.Keys(i.Labels)) {
		labels = append(labels, key+"="+i.Labels[key])
	}
	return append(facts,
		board.Fact{Label: "file", Value: i.File},
		board.Fact{Label: "install", Value: fmt.Sprint(i.Install)},
		board.Fact{Label: "address", Value: i.IP},
		board.Fact{Label: "BMC", Value: i.BMC},
		board.Fact{Label: "wanted", Value: strings.TrimSpace(i.TalosVersion + " " + i.Arch)},
		board.Fact{Label: "schematic", Value: i.SchematicID},
		board.Fact{Label: "labels", Value: strings.Join(labels, " ")},
	)
}

// Age returns the time since t, or a dash.
func Age(t, now time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return wording.Span(now.Sub(t))
}

// Ending says how a node ended. Nodes with the same ending are printed together.
type Ending struct{ state, cause, message, err, Hint string }

// EndingOf takes the state, the cause and the remedy from the record of a node.
func EndingOf(n store.Node) Ending {
	return Ending{state: strings.ToLower(n.State), cause: n.Cause, message: n.Message, err: n.Error, Hint: n.Hint}
}

// Common returns the ending without the name and the addresses of its node.
func (e Ending) Common(name string) Ending {
	for _, text := range []*string{&e.message, &e.err, &e.Hint} {
		*text = withoutOwn(*text, name)
	}
	return e
}

// PrintEnding prints the names of nodes with the same ending, its cause as the documentation names it,
// the error, and what to do.
func PrintEnding(w io.Writer, g Alike[Ending]) {
	Say(w, "\n%s", FoldNames(g.Names))
	if len(g.Names) > 1 {
		Say(w, " (%d nodes)", len(g.Names))
	}
	switch e := g.Key; {
	case e.cause == "":
		Say(w, " %s", e.state)
	case strings.HasPrefix(e.cause, e.state):
		Say(w, " %s", e.cause)
	default:
		Say(w, " %s, %s", e.state, e.cause)
	}
	Say(w, ": %s\n", indented(cmp.Or(g.Key.err, g.Key.message)))
	if g.Key.Hint != "" {
		Say(w, "  -> %s\n", g.Key.Hint)
	}
}
