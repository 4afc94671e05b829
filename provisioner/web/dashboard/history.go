package dashboard

import (
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// pastRow is a run or an upgrade in the history of a cluster.
type pastRow struct {
	store.Past
	// HasPage means that there is a page for it. Only the newest of each cluster have one.
	HasPage bool
}

func pastRows(now *snapshot, past []store.Past) []pastRow {
	rows := make([]pastRow, 0, len(past))
	for _, p := range past {
		hasPage := slices.ContainsFunc(now.runs, func(r web.RunInfo) bool { return r.ID == p.ID }) ||
			slices.ContainsFunc(now.upgrades, func(u web.UpgradeInfo) bool { return u.ID == p.ID })
		rows = append(rows, pastRow{p, hasPage})
	}
	return rows
}

// Key returns the id of the row's element.
func (p pastRow) Key() string { return elementID("p", p.Cluster, p.ID) }

// Kind names the kind of work.
func (p pastRow) Kind() string { return p.What() }

// Outcome returns the state in words, with its colour and symbol.
func (p pastRow) Outcome() outcome {
	if p.Past.Outcome == store.PastRunning {
		return outcome{groupBusy, "under way"}
	}
	word, g := "ended", groupOver
	if p.Past.Outcome == store.PastStopped {
		word = "stopped"
	}
	if p.Failed > 0 || p.Past.Outcome == store.PastFailed && p.Held == 0 {
		g = groupFailed
	} else if p.Past.Outcome != store.PastDone {
		g = groupHeld
	}
	return outcome{g, word + failures(p.Failed, p.Held, p.Nodes)}
}

// outcome is the state of a run or an upgrade.
type outcome struct {
	group
	Text string
}

// failures says how many nodes did not reach the goal.
func failures(failed, held, all int) string {
	text := ""
	if failed > 0 {
		text = fmt.Sprintf(", %s of %s failed", number(failed), number(all))
	}
	if held > 0 {
		text += fmt.Sprintf(", %s held", number(held))
	}
	return text
}
