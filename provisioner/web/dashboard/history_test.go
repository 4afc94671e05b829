package dashboard_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

func TestEveryRunOfTheHistoryOpens(t *testing.T) {
	t.Parallel()
	data, began := ofTwelve(), moment.Add(-time.Hour)
	config := kinds.Of("config").Noun
	headings := map[string]store.Past{
		"Installation to ready in k8s-prod":                       {Target: "ready"},
		"Upgrade to v1.13.9 in k8s-prod":                          {Upgrade: true, Target: "v1.13.9"},
		"Reboot in k8s-prod":                                      {Upgrade: true, Kind: "reboot"},
		"Removal of node-03 in k8s-prod":                          {Kind: "removal", Target: "node-03"},
		"Defragmentation in k8s-prod":                             {Upgrade: true, Kind: "defrag"},
		"Compact members a, b in k8s-prod":                        {Kind: "compact", Target: "members a, b"},
		strings.ToUpper(config[:1]) + config[1:] + " in k8s-prod": {Upgrade: true, Kind: "config"},
	}
	data.History, data.Events = nil, nil
	ids := map[string]string{}
	for heading, p := range headings {
		p.ID, p.Cluster, p.By, p.Started, p.Finished = fmt.Sprint("old-", len(ids)), "k8s-prod", "alice (sudo)", began, began.Add(time.Minute)
		p.Outcome, p.Error = store.PastFailed, "etcd has no quorum"
		p.Commit = store.PastCommit{Hash: "0123456789abcdef", Author: "Ann <ann@example.com>", Subject: "<b>Bump</b>", Dirty: true}
		ids[heading], data.History = p.ID, append(data.History, p)
		data.Events = append(data.Events,
			store.Event{Time: began, Run: p.ID, Cluster: p.Cluster, Node: "node-03", State: "Draining", Message: "evicts for " + p.ID},
			store.Event{Time: began, Run: p.ID, Cluster: p.Cluster, Node: "node-03", State: "Failed", Error: "a pod stays"},
			store.Event{Time: began, Run: p.ID, Cluster: p.Cluster, Node: "node-03", State: "Failed", Message: "hook after has run"},
		)
	}
	p := serve(t, data, nil)
	for heading, id := range ids {
		for _, list := range []string{"/runs", "/clusters/k8s-prod"} {
			if !strings.Contains(p.get(list), `href="/runs/`+id+`"`) {
				t.Errorf("%s has no link to %s", list, id)
			}
		}
		said := p.says("/runs/"+id, heading, "✕ failed", "etcd has no quorum", "alice (sudo)", "0123456 <b>Bump</b> uncommitted changes", "ann@example.com",
			"ago a pod stays", "evicts for "+id)
		if strings.Count(said, "evicts for") != 1 {
			t.Errorf("%s has the events of other runs: %s", id, said)
		}
	}
}

func TestThePageOfARunSaysWhichEventsItLacks(t *testing.T) {
	t.Parallel()
	data := ofTwelve()
	data.Events = nil
	for range 503 {
		data.Events = append(data.Events, store.Event{Run: "u1-k8s-prod", Cluster: "k8s-prod", State: "Gated"})
	}
	p := serve(t, data, nil)
	p.says("/runs/u1-k8s-prod", "3 earlier events")
	p.says("/runs/u2-k8s-prod", "no events of this job")
	p.says("/runs/20261130T203112Z-k8s-prod", "4f2a9c1 Add rack 12")
}

func TestTheOpenPageOfARemovalShowsItsEnd(t *testing.T) {
	t.Parallel()
	data := ofTwelve()
	data.History = []store.Past{{ID: "r", Cluster: "k8s-prod", Kind: "removal", Target: "node-03", Started: moment, Outcome: store.PastRunning}}
	p := serve(t, data, nil)
	f := p.follow("/runs/r")
	f.next()
	p.control.Change(func(d *dashboardtest.Data) {
		d.History = []store.Past{{ID: "r", Cluster: "k8s-prod", Kind: "removal", Started: moment, Finished: moment, Outcome: store.PastFailed, Error: "it burns"}}
	}, store.Event{Run: "r", Cluster: "k8s-prod", Node: "node-03", State: "Failed"})
	until(t, "the error of the removal", func() bool { return strings.Contains(f.news(), "it burns") })
}

func TestTheHistoryFoldsAnErrorAway(t *testing.T) {
	t.Parallel()
	data := ofTwelve()
	data.History = []store.Past{{ID: "r", Cluster: "k8s-prod", Started: moment, Outcome: store.PastFailed, Error: "it burns"}}
	page := serve(t, data, nil).get("/runs")

	// Only a fold with an id stays open when its row is updated.
	folded := regexp.MustCompile(`(?s)<details id="[^"]+"><summary>[^<]*</summary>.*?</details>`)
	unfolded := folded.ReplaceAllString(page, "")
	if !strings.Contains(page, "it burns") || strings.Contains(unfolded, "it burns") {
		t.Errorf("the error is missing, or not folded: %s", page)
	}
}
