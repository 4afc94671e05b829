package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/components"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// kind is a kind of rollout in the model. done says whether a node has its change, exactly once.
type kind struct {
	name     string
	software rollout.Software
	runner   func(w *world, o rollout.Options) (*rollout.Runner, error)
	done     func(b *box) bool
	// removes is the node of a removal or a wipe, which package remove carries out in place of runner.
	removes string
	// resets means that this removal is to maintenance mode, or that this wipe needs a reset.
	resets bool
}

// rolloutKinds get every test in this file. A new kind adds a row.
var rolloutKinds = []kind{
	{"Talos", rollout.SoftwareTalos, talosRunner, func(b *box) bool { return b.version == "v1.13.9" && b.boot == 1 }, "", false},
	{"Kubernetes", rollout.SoftwareKubernetes, kubernetesRunner, func(b *box) bool { return len(b.replaced) == len(b.components()) && b.boot == 0 }, "", false},
	{"reboot", rollout.SoftwareReboot, rebootRunner, func(b *box) bool { return b.version == "v1.13.4" && b.boot == 1 }, "", false},
	{"config", rollout.SoftwareConfig, configRunner, func(b *box) bool { return b.config.String() == "new/new" && b.stored == b.config && b.boot == 1 }, "", false},
	{"defrag", rollout.SoftwareDefrag, defragRunner, func(b *box) bool { return (b.defrags > 0) == (b.role == rollout.ControlPlane) && b.boot == 0 }, "", false},
	{"removal", rollout.SoftwareRemoval, nil, func(b *box) bool { return b.Name != "w-1" && b.boot == 0 }, "w-1", false},
	{"removal of a control plane", rollout.SoftwareRemoval, nil, func(b *box) bool { return b.Name != "cp-2" && b.boot == 0 && !b.leftEtcd }, "cp-2", false},
	{"reset to maintenance", rollout.SoftwareRemoval, nil, func(b *box) bool { return b.Name != "w-1" && b.boot == 0 }, "w-1", true},
	{"reset of a control plane", rollout.SoftwareRemoval, nil, func(b *box) bool { return b.Name != "cp-2" && b.boot == 0 && !b.leftEtcd }, "cp-2", true},
	{"wipe", rollout.SoftwareWipe, nil, func(b *box) bool { return b.boot == 0 }, "w-1", false},
	{"wipe of a control plane", rollout.SoftwareWipe, nil, func(b *box) bool { return b.boot == 0 }, "cp-2", false},
	{"wipe with a reboot", rollout.SoftwareWipe, nil, func(b *box) bool { return (b.boot > 0) == (b.Name == "cp-2") }, "cp-2", true},
}

func talosRunner(_ *world, o rollout.Options) (*rollout.Runner, error) { return rollout.New(o) }

func kubernetesRunner(w *world, o rollout.Options) (*rollout.Runner, error) {
	if o.Software != rollout.SoftwareKubernetes { // the options are those of an upgrade of Talos
		o.Target = version(w.t, newKubernetes)
	}
	r, err := components.New(components.Options{Options: o, Nodes: parts{w}, API: parts{w}})
	if err != nil {
		return nil, err
	}
	return r.Runner, nil
}

func rebootRunner(_ *world, o rollout.Options) (*rollout.Runner, error) {
	o.Software, o.Target = rollout.SoftwareReboot, release.Version{}
	return rollout.New(o)
}

// trial is one rollout in which something happens at one step.
type trial struct {
	*world
	o      rollout.Options
	wanted error
	// turn counts the tasks that have begun. current is the record of the last one.
	turn    int
	current rollout.Record
	// late are the changes after the trouble began, and whether each belongs to the task of that time.
	late []lateChange
}

type lateChange struct {
	call     string
	sameTask bool
}

// trouble is something that a guard must notice. It begins at a step, and ends before the run is continued.
type trouble struct {
	name       string
	begin, end func(*trial)
	// allows says whether the task that had begun may still make a call, by its record at that time. No other task may.
	allows func(at rollout.Record, call string) bool
}

func untouched(r rollout.Record) bool { return r.State == lifecycle.Gated && r.Step == "" }

func always(rollout.Record, string) bool { return true }

func holdAll(text string) func(*trial) {
	return func(t *trial) {
		for _, b := range t.boxes {
			b.Held = text
		}
	}
}

func window(cron string) func(*trial) {
	return func(t *trial) {
		w := &t.o.Windows[0] // the runner shares the array
		if err := errors.Join(w.Cron.UnmarshalText([]byte(cron)), w.Duration.UnmarshalText([]byte("1h"))); err != nil {
			t.t.Fatal(err)
		}
	}
}

func breakHooks(times int) func(*trial) {
	return func(t *trial) {
		for name := range t.boxes {
			t.habits.broken["before noout "+name] = times
		}
	}
}

func loseMember(t *trial) {
	lost := t.boxes["cp-3"]
	if t.current.Node == "cp-3" {
		lost = t.boxes["cp-2"]
	}
	lost.away = true
}

func findMembers(t *trial) {
	for _, b := range t.boxes {
		b.away = false
	}
}

var troubles = []trouble{
	{"a hold", holdAll("mei holds it"), holdAll(""), func(rollout.Record, string) bool { return false }},
	{"a closed window", window("0 0 1 7 *"), window("* * * * *"), func(at rollout.Record, _ string) bool { return !untouched(at) }},
	{"a failing check", func(t *trial) { t.habits.sick = func([]string) bool { return true } }, func(t *trial) { t.habits.sick = nil }, always},
	{"a failing hook", breakHooks(1000), breakHooks(0), always},
	{"a lost etcd member", loseMember, findMembers, func(at rollout.Record, _ string) bool {
		return at.Disruption == rollout.DisruptionReboot || at.Disruption == rollout.DisruptionRemoval || at.Role != rollout.ControlPlane || !untouched(at) // takenDown judges the reboots
	}},
	{"a revert", func(t *trial) { t.wanted = errors.New("reverted") }, func(t *trial) { t.wanted = nil }, func(at rollout.Record, _ string) bool {
		return at.Disruption != rollout.DisruptionTrial && (at.State == lifecycle.Upgrading || at.State == lifecycle.Rebooting)
	}},
	{"a kill", func(t *trial) { t.killAt = t.calls + 1 }, func(*trial) {}, always},
}

// changes are the calls that change a node.
var changes = []string{"Cordon", "Upgrade", "Reboot", "SetComponent", "ApplyManifests", "EtcdRemove", "Reset", "ResetVolumes", "PowerOff", "Send", "EtcdDefragment", "WipeDisks", "ResetDataDisks"}

// startsTurn reports whether an event is the first of a task. Its state alone does not tell, because a retry is Gated too.
func startsTurn(e store.Event) bool {
	return e.State == string(lifecycle.Gated) && e.Previous == string(lifecycle.Pending)
}

// lastEvent returns the event of the record that onRecord has just got.
func (w *world) lastEvent() store.Event { return w.events[len(w.events)-1] }

// I17: each trouble begins at each step of each kind. make chaos tries all steps, and the default every fifth one.
func TestI17EveryKindOfChangePassesTheSameGuards(t *testing.T) {
	t.Parallel()
	for _, k := range rolloutKinds {
		for i, tr := range troubles {
			if k.removes != "" && tr.name == "a revert" { // a person orders a removal or a wipe, and no commit names it
				continue
			}
			t.Run(k.name+"/"+tr.name, func(t *testing.T) {
				t.Parallel()
				first, stride := i%5, 5
				if os.Getenv("CHAOS_SEEDS") == "all" || k.removes != "" && k.name != "wipe with a reboot" { // the short ones
					first, stride = 0, 1
				}
				for step, reached := first, true; reached && !t.Failed(); step += stride {
					synctest.Test(t, func(t *testing.T) { reached = try(t, k, tr, step) })
				}
			})
		}
	}
}

// try lets a trouble begin at a step, and reports whether the rollout has that many steps.
func try(t *testing.T, k kind, tr trouble, step int) (reached bool) {
	t.Helper()
	r := &trial{world: newWorld(t, 3, 1, "v1.13.4")}
	r.o = r.options("v1.13.9")
	r.o.Windows, r.o.Wanted = make(maintenance.Windows, 1), func(context.Context, rollout.Record) error { return r.wanted }
	window("* * * * *")(r)
	r.withHabits(&r.o)
	var at rollout.Record
	r.watch(tr, func() bool {
		if step--; step != -1 {
			return false
		}
		reached, at = true, r.current
		tr.begin(r)
		return true
	})
	err := r.roll(k)
	if !reached && r.turn == 0 {
		t.Fatal("startsTurn has recognised no event of a whole rollout")
	}
	where := fmt.Sprintf("after %s %s %s %q", at.Node, at.Component, at.State, at.Step)
	for _, c := range r.late {
		if !c.sameTask || !tr.allows(at, c.call) {
			t.Errorf("%s: %s was called; the run ended with %v", where, c.call, err)
		}
	}
	if left := r.habits.left(); len(left) > 0 && !errors.Is(err, errKilled) {
		t.Errorf("%s: the hooks %q are not undone", where, left)
	}
	if errors.Is(err, rollout.ErrWithdrawn) && (r.run.ID != "" && r.run.Finished.IsZero() || r.cordons() > 0) {
		t.Errorf("%s: a withdrawn run is left unfinished, or has left a cordon: %+v", where, r.run)
	}
	tr.end(r)
	r.onCall, r.onRecord = nil, nil
	r.finish(k, where, err)
	return reached
}

// watch calls atStep at each step, until it reports that the trouble has begun. From then on it notes the changes.
func (r *trial) watch(tr trouble, atStep func() bool) {
	troubled := -1
	step := func() {
		if atStep() {
			troubled = r.turn
		}
	}
	r.onRecord = func(record rollout.Record) {
		if r.current = record; startsTurn(r.lastEvent()) {
			r.turn++
		}
		// These steps are stored between the last look of a guard and the call, which no guard can close.
		if record.Step != "cordoning" && record.Step != "installing" && (record.Step != "ordering" || tr.name != "a lost etcd member") {
			step()
		}
	}
	r.onCall = func(name, _ string) {
		if troubled >= 0 && slices.Contains(changes, name) && r.current.State != lifecycle.Failed { // a failure is written to the cordon
			r.late = append(r.late, lateChange{name, r.turn == troubled})
		}
		if name == "before" {
			step()
		}
	}
}

// disk is the serial of the disk that a wipe names.
func (k kind) disk() string { return map[bool]string{false: "OLD", true: "LVM"}[k.resets] }

func (r *trial) roll(k kind) error {
	if k.software == rollout.SoftwareWipe {
		r.inRack().shelve(k.removes)
		request := api.WipeRequest{Disks: []string{k.disk()}, Reboot: k.resets}
		return r.live(func(ctx context.Context) error { return r.inRack().wipe(ctx, r.o, request) })
	}
	if k.removes != "" {
		r.inRack().toMaintenance = k.resets
		return r.live(func(ctx context.Context) error { return r.inRack().remove(ctx, r.o, k.removes) })
	}
	_, err := r.carryOut(func() (*rollout.Runner, error) { return k.runner(r.world, r.o) })
	return err
}

// finish continues a run that has stopped, or begins another one, and checks the end.
func (r *trial) finish(k kind, where string, stopped error) {
	r.t.Helper()
	r.o.Continue = r.run.ID != "" && r.run.Finished.IsZero()
	if !r.o.Continue && stopped != nil && k.name == "reboot" { // another run is for the nodes that are left
		for name, b := range r.boxes {
			if k.done(b) {
				r.o.Exclude = append(r.o.Exclude, name)
			}
		}
	}
	if r.o.RunID = "run-2"; stopped != nil {
		if err := r.roll(k); err != nil {
			r.t.Errorf("%s: the run stopped with %v, and the next one with %v", where, stopped, err)
		}
	}
	for name, b := range r.boxes {
		if !k.done(b) {
			r.t.Errorf("%s: %s runs %s after %d boots, with the new %v", where, name, b.version, b.boot, b.replaced)
		}
	}
	if k.software == rollout.SoftwareWipe {
		if wiped := r.inRack().shelf.wiped; len(wiped) != 1 || wiped[k.disk()] == nil {
			r.t.Errorf("%s: the wiped disks are %v", where, wiped)
		}
	} else if k.resets && len(r.inRack().reset) != 1 {
		r.t.Errorf("%s: in maintenance mode are %v", where, r.inRack().reset)
	}
	if len(r.strangers) > 0 {
		r.t.Errorf("%s: the Node objects %v are left", where, r.strangers)
	}
	if r.cordons() > 0 || len(r.habits.left()) > 0 || len(r.unsound) > 0 {
		r.t.Errorf("%s: %d cordons and the hooks %q are left; %q", where, r.cordons(), r.habits.left(), r.unsound)
	}
}

func (w *world) cordons() (count int) {
	for _, b := range w.boxes {
		if b.k.Unschedulable {
			count++
		}
	}
	return count
}
