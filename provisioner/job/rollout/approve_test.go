package rollout_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// installed returns the nodes whose installer has run.
func (w *world) installed() (names []string) {
	for name, b := range w.boxes {
		if b.installs > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// confirmed plans a rollout before it runs it, as a command and the daemon do.
func (w *world) confirmed(o rollout.Options) error {
	_, err := w.carryOut(func() (*rollout.Runner, error) {
		r, err := rollout.New(o)
		if err == nil {
			_, err = r.Plan(w.t.Context())
		}
		return r, err
	})
	return err
}

// atFirstDrain calls f right before the first node is drained.
func (w *world) atFirstDrain(f func()) {
	w.onCall = func(name, _ string) {
		if name == "Drain" && f != nil {
			f()
			f = nil
		}
	}
}

func TestI18AContinuedTurnPassesTheGuardsAgain(t *testing.T) {
	t.Parallel()
	for name, trouble := range map[string]func(w *world, on bool){
		"a dead node":     func(w *world, on bool) { w.boxes["w-2"].away = on },
		"a failing check": func(w *world, on bool) { w.habits.sick = func([]string) bool { return on } },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 2, "v1.13.4")
			o := w.options("v1.13.9")
			w.withHabits(&o)
			w.atFirstDrain(func() { w.killAt = w.calls + 1 })
			if err := w.confirmed(o); !errors.Is(err, errKilled) || w.cordons() != 1 {
				t.Fatalf("%s: the first process ended with %v and %d cordons", name, err, w.cordons())
			}
			trouble(w, true)
			o.Continue = true
			if err := w.confirmed(o); !errors.Is(err, rollout.ErrParked) || w.installed() != nil || w.cordons() != 0 {
				t.Errorf("%s: it ended with %v, installed %v, and left %d cordons", name, err, w.installed(), w.cordons())
			}
			trouble(w, false)
			if err := w.confirmed(o); err != nil {
				t.Fatal(name, err)
			}
			w.upgradedTo("v1.13.9")
		})
	}
}

func TestI18ANodeIsNotRebootedIfAnotherOneDiesDuringItsDrain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.atFirstDrain(func() { w.boxes["w-2"].away = true })
		if err := w.confirmed(w.options("v1.13.9")); !errors.Is(err, rollout.ErrParked) || w.installed() != nil || w.cordons() != 0 {
			t.Errorf("it ended with %v, installed %v, and left %d cordons", err, w.installed(), w.cordons())
		}
	})
}

func TestI18ACommitDuringARolloutLimitsIt(t *testing.T) {
	t.Parallel()
	var june maintenance.Window
	if err := errors.Join(june.Cron.UnmarshalText([]byte("0 0 1 6 *")), june.Duration.UnmarshalText([]byte("1h"))); err != nil {
		t.Fatal(err)
	}
	granted := []approval.Risk{approval.SingleNode}
	for name, c := range map[string]struct {
		commit    rollout.Policy
		err       error
		installed []string
	}{
		"nothing":                    {rollout.Policy{Granted: granted}, nil, []string{"cp-1", "w-1", "w-2"}},
		"a later node is excluded":   {rollout.Policy{Granted: granted, Exclude: []string{"w-2"}}, nil, []string{"cp-1", "w-1"}},
		"a drained node is excluded": {rollout.Policy{Granted: granted, Exclude: []string{"w-1"}}, nil, []string{"cp-1", "w-2"}},
		"another window":             {rollout.Policy{Granted: granted, Windows: maintenance.Windows{june}}, rollout.ErrClosed, nil},
		"singleNode is revoked":      {rollout.Policy{}, rollout.ErrWithdrawn, []string{"w-1", "w-2"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, policy := newWorld(t, 1, 2, "v1.13.4"), rollout.Policy{Granted: granted}
			o := w.options("v1.13.9")
			o.SingleNode, o.Granted, o.Policy = true, granted, func() rollout.Policy { return policy }
			w.atFirstDrain(func() { policy = c.commit })
			if err := w.confirmed(o); !errors.Is(err, c.err) || !slices.Equal(w.installed(), c.installed) || w.cordons() != 0 {
				t.Errorf("%s: it ended with %v, installed %v, and left %d cordons", name, err, w.installed(), w.cordons())
			}
		})
	}
}

func TestI18OnlyAPersonAddsANodeToAnUnfinishedRollout(t *testing.T) {
	t.Parallel()
	for _, unattended := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.9")
			w.atFirstDrain(func() { w.killAt = w.calls + 1 })
			if err := w.confirmed(o); !errors.Is(err, errKilled) {
				t.Fatal(err)
			}
			w.add("w-9", "10.0.1.9", rollout.Worker, "v1.13.4")
			o.Continue, o.Unattended = true, unattended
			if err := w.confirmed(o); err != nil || slices.Contains(w.installed(), "w-9") == unattended || len(w.installed()) < 4 {
				t.Errorf("unattended %v: it ended with %v, and installed %v", unattended, err, w.installed())
			}
		})
	}
}

func TestI18ANodeIsRescuedAlthoughItsSchematicWasEditedMeanwhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		b, o := w.boxes["w-1"], w.options("v1.13.9")
		b.fault = hangs
		if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		b.Schematic, o.Continue, o.BMCRescue = schematicB, true, true
		if err := w.confirmed(o); b.cycles == 0 {
			t.Errorf("w-1 was not power cycled: %v", err)
		}
	})
}
