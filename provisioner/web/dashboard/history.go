package dashboard

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// pastRow is a run of any kind in the history of a cluster.
type pastRow struct {
	store.Past
	ShowCluster bool
}

// pastRows returns the newest entries of the history of a cluster, or of all clusters.
func (s *site) pastRows(r *http.Request, cluster string) ([]pastRow, error) {
	past, err := s.opts.Control.History(r.Context(), cluster)
	rows := make([]pastRow, 0, len(past))
	for _, p := range past[:min(len(past), pageSize)] {
		rows = append(rows, pastRow{p, cluster == ""})
	}
	return rows, err
}

// findJob returns a job of any kind. Its ID is empty if the history has none.
func (s *site) findJob(r *http.Request, id string) (api.Job, error) {
	jobs, err := s.opts.Control.Jobs(r.Context(), "")
	if i := slices.IndexFunc(jobs, func(j api.Job) bool { return j.ID == id }); i >= 0 {
		return jobs[i], nil
	}
	return api.Job{}, err
}

// pastData is the data of the page of a run of which only the history and the events tell.
type pastData struct {
	pastRow
	Log runLog
	// MayStop means that the job is active, and that the viewer may stop it.
	MayStop bool
}

func (s *site) past(r *http.Request, job api.Job, v Viewer) (page, error) {
	run := job.Past
	log, err := readRunLog(r.Context(), s.opts.Control, run)
	d := pastData{pastRow{Past: run}, log, job.Active && v.MayAct}
	p := page{title: "Job " + run.ID, section: "runs", template: "past", data: d, cluster: run.Cluster, slow: true}
	if run.Outcome == store.PastRunning || isLive(r) { // a page that saw it running also gets its end
		p.parts = []part{{template: "past-state", data: d}, {template: "past-nodes", data: d}, {template: "run-events", data: log}}
	}
	return p, err
}

// isLive reports whether a request is for the updates of an open page.
func isLive(r *http.Request) bool { return r.Context().Value(captureKey{}) != nil }

// Key returns the id of the row's element.
func (p pastRow) Key() string { return elementID("p", p.Cluster, p.ID) }

// Goal names the kind of work and its target.
func (p pastRow) Goal() string {
	switch kind, known := kinds.Find(p.Kind); {
	case p.Target == "":
		return p.What()
	case kind.OneNode:
		return p.What() + " of " + p.Target
	case !known && !p.Upgrade && p.Kind != "":
		return p.What() + " " + p.Target
	}
	return p.What() + " to " + p.Target
}

// Heading returns the title of its page.
func (p pastRow) Heading() string {
	goal := p.Goal()
	return strings.ToUpper(firstOf(goal, 1)) + goal[len(firstOf(goal, 1)):] + " in " + p.Cluster
}

// Outcome returns the state in words, with its colour and symbol.
func (p pastRow) Outcome() outcome {
	if p.Past.Outcome == store.PastRunning {
		return outcome{groupBusy, "in progress"}
	}
	word, g := "finished", groupOver
	if p.Past.Outcome == store.PastStopped || p.Upgrade && p.Failed > 0 { // a rollout does not go on after a failure
		word = "stopped"
	} else if p.Past.Outcome == store.PastFailed && p.Failed+p.Held == 0 {
		word = "failed"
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
