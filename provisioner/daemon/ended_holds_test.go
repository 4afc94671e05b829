package daemon

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestTheRecordOfANodeOnlyShowsAHoldWhileThatExists(t *testing.T) {
	t.Parallel()

	const reason = "new fans"

	leftAt := time.Now().Add(-time.Hour)
	event := store.Event{Cluster: "demo", Node: "n1"}

	byRollout := func(forHold bool) func(*store.Store) error {
		r := rollout.Record{Cluster: "demo", Node: "n1", State: lifecycle.Held, Since: leftAt, ForHold: forHold}
		r.Message, r.Error, r.Hint = reason, reason, reason

		return func(s *store.Store) error { return s.RecordUpgrade("demo", "n1", r, event) }
	}
	byInstallation := func(s *store.Store) error {
		n := store.Node{Cluster: "demo", Name: "n1", State: string(lifecycle.Held), Since: leftAt, Cause: string(api.CauseHeld)}
		n.Error, n.Hint = reason, reason

		return s.Record(n, event)
	}

	for name, tc := range map[string]struct {
		leave     func(*store.Store) error
		heldSince time.Time
		isShown   bool
	}{
		"a rollout, still held":       {byRollout(true), leftAt.Add(-time.Minute), true},
		"a rollout, released":         {byRollout(true), time.Time{}, false},
		"a rollout, held anew":        {byRollout(true), leftAt.Add(time.Minute), false},
		"a rollout, another reason":   {byRollout(false), time.Time{}, true},
		"an installation, still held": {byInstallation, leftAt.Add(-time.Minute), true},
		"an installation, released":   {byInstallation, time.Time{}, false},
	} {
		d := watching(t)

		err := tc.leave(d.opts.Store)
		if !tc.heldSince.IsZero() {
			err = errors.Join(err, d.opts.Store.SetHold(store.Hold{Cluster: "demo", Node: "n1", Since: tc.heldSince}))
		}

		records, errRead := d.Nodes(t.Context(), "demo")
		if err := errors.Join(err, errRead); err != nil {
			t.Fatal(err)
		}

		n := records[0]
		if isShown := strings.Contains(n.Message+n.Error+n.Hint, reason); isShown != tc.isShown || n.State != string(lifecycle.Held) {
			t.Errorf("%s: the record is %+v", name, n)
		}
	}
}
