package dashboard

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// runRow is a job in a table.
type runRow struct {
	ID, Cluster       string
	Kind              string // for people, such as installation or reboot
	Software          string // the stored kind of a rollout
	Rolling           bool   // it changes running nodes
	Target            string // goal of a run, or version of an upgrade
	Via               string // version to which nodes are upgraded before Target, if any
	Step, Steps       int    // number of the current version of an upgrade, from 1, and of all; 0 means unknown
	Started, Finished time.Time
	Stopped           string // why it ended early
	// Waits is what an upgrade waits for before it continues by itself, and Until when it does, if
	// known.
	Waits    string
	Until    time.Time
	Blocked  bool // it waits for the end of a problem
	By, Site string
	Bar      bar
	Progress string // of a rollout, such as "2 of 5 nodes, about 15 minutes left"
	// Failed and Held are how many of the Total nodes ended so.
	Failed, Held, Total int
	// Stoppable means that the daemon works on it.
	Stoppable bool
}

// Key returns the id of the row's element.
func (r runRow) Key() string { return elementID("r", r.Cluster, r.ID) }

// Noun returns what a sentence calls it.
func (r runRow) Noun() string {
	if r.Rolling {
		return r.Kind
	}
	return "run"
}

// Heading returns Noun for the start of a line.
func (r runRow) Heading() string { return strings.ToUpper(r.Noun()[:1]) + r.Noun()[1:] }

// Active returns whether it is under way.
func (r runRow) Active() bool { return r.Finished.IsZero() && r.Stopped == "" }

// Outcome returns the state in words, with its colour and symbol.
func (r runRow) Outcome() outcome {
	if r.Active() && r.Waits != "" {
		return outcome{groupHeld, "waiting"}
	}
	if r.Active() {
		return outcome{groupBusy, "in progress"}
	}
	word, g := "finished", groupOver
	if r.Stopped != "" {
		word = "stopped"
	}
	if r.Failed > 0 {
		g = groupFailed
	} else if r.Held > 0 || r.Stopped != "" {
		g = groupHeld
	}
	return outcome{g, word + failures(r.Failed, r.Held, r.Total)}
}

// runRows returns the known installations and rollouts, and the other active jobs, the newest first.
func runRows(now *snapshot) []runRow {
	rows := make([]runRow, 0, len(now.runs)+len(now.upgrades))
	for _, r := range now.runs {
		rows = append(rows, rowOfRun(r))
	}
	for _, u := range now.upgrades {
		rows = append(rows, rowOfUpgrade(u))
	}
	for _, j := range now.jobs {
		if j.Active && !slices.ContainsFunc(rows, func(r runRow) bool { return r.ID == j.ID }) {
			rows = append(rows, runRow{ID: j.ID, Cluster: j.Cluster, Kind: j.What(), Rolling: true, Started: j.Started, By: j.By, Site: j.Site, Total: j.Nodes, Stoppable: true})
		}
	}
	slices.SortStableFunc(rows, func(a, b runRow) int { return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.Cluster, b.Cluster)) })
	return rows
}

func activeRuns(now *snapshot) []runRow {
	return slices.DeleteFunc(runRows(now), func(r runRow) bool { return !r.Active() })
}

func rowOfRun(r api.RunInfo) runRow {
	row := runRow{
		ID: r.ID, Cluster: r.Cluster, Kind: "installation", Target: r.Until, Started: r.Started, Finished: r.Finished,
		Stopped: r.Error, By: r.By, Site: r.Site, Bar: barOf(r.States), Total: r.Nodes,
	}
	if r.Stopped && !r.Finished.IsZero() {
		row.Stopped = cmp.Or(r.Error, "stopped by an operator")
	}
	if r.Summary != nil { // States are the current ones, which another run may have changed
		row.Failed, row.Held = len(r.Summary.Failed), len(r.Summary.Held)
	}
	row.Stoppable = row.Active()
	return row
}

func (s *site) runs(now *snapshot, r *http.Request, _ Viewer) (page, error) {
	rows := runRows(now)
	past, err := s.pastRows(r, "")
	data := struct {
		Newest  []runRow
		History []pastRow
	}{rows, past}
	parts := []part{rowsOf("run-rows", rows, "run-row", rows), {template: "history", data: past}}
	return page{title: "Jobs", section: "runs", template: "runs", data: data, parts: parts}, err
}

// runData is the data of the page of a run or an upgrade.
type runData struct {
	runRow
	MaxFailures string
	Nodes       []nodeRow // at most pageSize, those that need a person first
	More        int       // nodes that are not in Nodes
	Skipped     []api.PlanNode
	Upgrade     []rolloutNode
	Viewer      Viewer
	Commit      store.PastCommit
	Log         runLog
}

func (s *site) run(now *snapshot, r *http.Request, v Viewer) (page, error) {
	id := r.PathValue("id")
	past, err := s.findJob(r, id)
	if err != nil {
		return page{}, err
	}
	d := runData{Viewer: v, Commit: past.Commit}
	if i := slices.IndexFunc(now.runs, func(r api.RunInfo) bool { return r.ID == id }); i >= 0 {
		d.runRow, d.MaxFailures = rowOfRun(now.runs[i]), now.runs[i].MaxFailures
		d.fill(now, &now.runs[i])
	} else if i := slices.IndexFunc(now.upgrades, func(u api.UpgradeInfo) bool { return u.ID == id }); i >= 0 {
		d.runRow, d.Upgrade = rowOfUpgrade(now.upgrades[i]), rolloutNodes(now.upgrades[i])
	} else if past.ID != "" {
		return s.past(r, past, v)
	} else {
		return page{}, api.NotFound("There is no job %s. The history keeps the latest fifty of each cluster.", sanitize(id, maxText))
	}
	d.By = cmp.Or(past.By, d.By) // the daemon only knows who asked this process
	if past.Outcome == store.PastFailed && !d.Stoppable {
		d.Stopped = cmp.Or(d.Stopped, past.Error)
	}
	if !isLive(r) { // a large run has too many events to read them for each update
		if d.Log, err = readRunLog(r.Context(), s.opts.Control, store.Past{ID: id, Kind: d.Software, Cluster: d.Cluster, After: past.After, Finished: d.Finished}); err != nil {
			return page{}, err
		}
		d.Log.Static = d.Active()
	}
	parts := []part{{template: "run-state", data: d}, {template: "run-counts", data: d, every: announceEvery}, {template: "run-skipped", data: d}}
	if d.Rolling {
		parts = append(parts, part{template: "upgrade-rows", data: d})
	} else {
		parts = append(parts, rowsOf("node-rows", d.Nodes, "node-row", d.Nodes), part{template: "run-more", data: d})
	}
	return page{title: "Job " + d.ID, section: "runs", template: "run", data: d, cluster: d.Cluster, parts: parts}, nil
}

// fill adds the nodes of a run, as they were at its end, or as they are now if it is active.
func (d *runData) fill(now *snapshot, run *api.RunInfo) {
	ended := map[string]store.Node{}
	if sum := run.Summary; sum != nil {
		d.Skipped = sum.Skipped
		for _, n := range slices.Concat(sum.Done, sum.Failed, sum.Held, sum.Unfinished) {
			ended[n.Cluster+"/"+n.Name] = n
		}
	}
	for _, n := range now.nodes {
		if record, found := ended[n.ID()]; found {
			n.Record = &record
		} else if n.Record == nil || n.Record.Run != run.ID {
			continue
		}
		d.Nodes = append(d.Nodes, n)
	}
	slices.SortStableFunc(d.Nodes, func(a, b nodeRow) int { return cmp.Compare(groupRank(a), groupRank(b)) })
	if len(d.Nodes) > pageSize {
		d.More, d.Nodes = len(d.Nodes)-pageSize, d.Nodes[:pageSize]
	}
}
