package store_test

import (
	"errors"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestAStateThatDoesNotExistIsEmptyAndTakesNothing(t *testing.T) {
	t.Parallel()
	s := store.None()
	if err := s.SetHold(store.Hold{Cluster: "a", Node: "n1", Reason: "a disk"}); err == nil {
		t.Error("a hold was accepted, although it cannot be stored")
	}
	if err := s.Tell(store.Event{Cluster: "a"}); err == nil {
		t.Error("an event was accepted, although it cannot be stored")
	}
	nodes, errNodes := s.Status("")
	holds, errHolds := s.Holds()
	last, errLast := s.LastEvent()
	if err := errors.Join(errNodes, errHolds, errLast, s.Close()); err != nil || len(nodes) > 0 || len(holds) > 0 || last != 0 {
		t.Errorf("nodes %v, holds %v, last event %d, error %v", nodes, holds, last, err)
	}
}
