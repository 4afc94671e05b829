package cli_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestTheHolderOfTheVIPGetsItsAPIServerLastAndHandsTheVIPOverFirst(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, VIP: true, TalosVersion: "v1.13.9", Clusters: threeControlPlanes})
	holder := s.Clusters()[0].VIPHolder
	var plan rollout.Plan
	if err := json.Unmarshal([]byte(s.command("--kubernetes", "v1.36.3", "--dry-run", "-o", "json").out), &plan); err != nil {
		t.Fatal(err)
	}
	notes := slices.DeleteFunc(plan.All(), func(f finding.Finding) bool { return f.Code != finding.CodeVIPMoves })
	if len(notes) != 1 || notes[0].Node != holder || notes[0].Blocks != finding.ScopeNote {
		t.Errorf("%s holds the VIP, and the plan has these findings about it: %v", holder, notes)
	}
	r := s.command("--kubernetes", "v1.36.3", "--yes", "-o", "json")
	r.says(t, exitDone)

	var apiServers, moved []string
	turns := map[string]int{}
	for _, e := range eventsOf(t, r.out) {
		switch {
		case e.Node == "": // the path of the snapshot has the name of this test
		case strings.Contains(e.Message, "VIP"):
			moved = append(moved, e.Node)
		case e.State == "Upgrading" && strings.Contains(e.Message, "kube-apiserver"):
			apiServers = append(apiServers, e.Node)
		case e.State == "Verifying":
			turns[e.Node]++
		}
	}
	if slices.Index(apiServers, holder) != 2 || len(moved) != 2 || moved[0] != holder || s.Clusters()[0].VIPOutages != 0 {
		t.Errorf("%s held the VIP. The API servers went in the order %v, and the events about the VIP are of %v", holder, apiServers, moved)
	}
	// The API server, and all other components together. One node also applies the manifests.
	if diff := cmp.Diff(map[string]int{"node-01": 3, "node-02": 2, "node-03": 2}, turns); diff != "" {
		t.Errorf("turns (-want +got):\n%s", diff)
	}
	for node, versions := range s.kubernetes() {
		if versions != "v1.36.3 v1.36.3 v1.36.3 v1.36.3" {
			t.Errorf("%s runs %s", node, versions)
		}
	}
}
