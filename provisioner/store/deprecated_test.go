package store_test

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/store"
)

func TestAStoreItsClaimAndItsLeadershipNameThemselves(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "state.db")
	s := connect(t, path, store.Options{})
	claim, errClaim := s.Claim(t.Context(), []string{"c/b", "c/a"}, "a run")
	lead, errLead := s.Lead(t.Context(), "fra")
	if err := errors.Join(errClaim, errLead); err != nil {
		t.Fatal(err)
	}
	if s.Location() != path || !slices.Equal(claim.Keys(), []string{"c/a", "c/b"}) || lead.Site() != "fra" {
		t.Errorf("location %q, keys %q, site %q", s.Location(), claim.Keys(), lead.Site())
	}
}

func TestHoldsPowerAndEventsAreReachedByTheNameOfANode(t *testing.T) {
	overBoth(t, func(t *testing.T, location string) {
		s := connect(t, location, store.Options{})
		claim, err := s.Claim(t.Context(), []string{"c/a", "c/b"}, "a run")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = claim.Release(t.Context()) }()
		if err := errors.Join(
			s.Record(store.Node{Cluster: "c", Name: "a", Machine: "M"}, store.Event{Node: "a"}, store.Machine{ID: "M", Cluster: "c", Node: "a"}),
			s.Record(store.Node{Cluster: "c", Name: "b"}, store.Event{Node: "b"}),
			s.SetHold(store.Hold{Cluster: "c", Node: "former", Machine: "M", Reason: "fans"}),
			s.SetHold(store.Hold{Cluster: "c", Node: "new", Reason: "cables"}),
			s.PoweredOn("c", "a", at(5)), s.PoweredOn("c", "unknown", at(5)),
		); err != nil {
			t.Fatal(err)
		}
		for node, reason := range map[string]string{"a": "fans", "new": "cables", "b": "", "unknown": ""} {
			if h, held, err := s.Held("c", node); err != nil || h.Reason != reason || held != (reason != "") {
				t.Errorf("%s: %+v, %t, %v", node, h, held, err)
			}
		}
		if nodes, err := s.Nodes("c"); err != nil || len(nodes) != 2 || !nodes[0].LastPowerOn.Equal(at(5)) {
			t.Errorf("nodes %+v, %v", nodes, err)
		}
		if machines, err := s.Machines(); err != nil || len(machines) != 1 || !machines[0].LastPowerOn.Equal(at(5)) {
			t.Errorf("machines %+v, %v", machines, err)
		}
		var seen []string
		if err := s.Events(func(e store.Event) bool { seen = append(seen, e.Node); return true }); err != nil || !slices.Equal(seen, []string{"a", "b"}) {
			t.Errorf("events of %q, %v", seen, err)
		}
	})
}
