package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// PowerState and the rest of BMC.
func (w *world) PowerState(ctx context.Context, node string) (state string, err error) {
	err = w.do(ctx, "PowerState", node, func() error {
		state = "On"
		return nil
	})
	return state, err
}

func (w *world) PowerCycle(ctx context.Context, node string) error {
	return w.do(ctx, "PowerCycle", node, func() error {
		b := w.boxes[node]
		if b.up() {
			w.blame("%s is power cycled while it is up", node)
		}
		b.cycles++
		b.away = b.fault == diesForGood
		b.boot++
		b.upAt = time.Now().Add(3 * time.Minute)
		return nil
	})
}

func (*world) Examine(context.Context, string, bmcreport.Query) (bmcreport.Reading, error) {
	return bmcreport.Reading{}, nil
}

func (*world) CanBootOver(string) bool { return true }

// Lock and the rest of Store.
func (w *world) Lock(ctx context.Context, _, holder string) (func(context.Context) error, error) {
	err := w.do(ctx, "Lock", "", func() error {
		if w.locked != "" {
			return fmt.Errorf("%w: %s has it", workloads.ErrLocked, w.locked)
		}
		w.locked = holder
		return nil
	})
	return func(ctx context.Context) error {
		return w.do(ctx, "Unlock", "", func() error {
			w.locked = ""
			return nil
		})
	}, err
}

func (w *world) Run(ctx context.Context, _ string) (run rollout.Run, found bool, err error) {
	err = w.do(ctx, "Run", "", func() error {
		run, found = w.run, w.run.ID != ""
		return nil
	})
	return run, found, err
}

func (w *world) SaveRun(ctx context.Context, run rollout.Run) error {
	return w.do(ctx, "SaveRun", "", func() error {
		w.run = run
		return nil
	})
}

func (w *world) Records(ctx context.Context, _, run string) (records []rollout.Record, err error) {
	err = w.do(ctx, "Records", "", func() error {
		for _, r := range w.records {
			if r.Run == run {
				records = append(records, r)
			}
		}
		return nil
	})
	return records, err
}

func (w *world) Record(ctx context.Context, r rollout.Record, e store.Event) error {
	return w.do(ctx, "Record", r.Node, func() error {
		if open, _ := w.windows.At(time.Now()); startsTurn(e) && !open {
			w.blame("%s begins at %s, outside of every window", r.Node, time.Now())
		}
		if w.records[r.Node], w.events = r, append(w.events, e); w.onRecord != nil {
			w.onRecord(r)
		}
		return nil
	})
}

func (w *world) Tell(ctx context.Context, e store.Event) error {
	return w.do(ctx, "Tell", e.Node, func() error {
		w.events = append(w.events, e)
		return nil
	})
}

func (w *world) InstallOrders(ctx context.Context) (notes map[string]record.InstallOrder, err error) {
	err = w.do(ctx, "InstallOrders", "", func() error {
		notes = maps.Clone(w.notes)
		return nil
	})
	return notes, err
}

func (w *world) NoteInstallOrder(ctx context.Context, order record.InstallOrder) error {
	return w.do(ctx, "NoteInstallOrder", order.Host, func() error {
		w.notes[order.Host] = order
		return nil
	})
}

func (w *world) ReplaceRecords(ctx context.Context, records []rollout.Record) error {
	for _, r := range records {
		err := w.do(ctx, "ReplaceRecords", r.Node, func() error {
			w.records[r.Node] = r
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (*world) IsReinstalled(context.Context, rollout.Record) (bool, error) { return false, nil }

func (*world) FindBoot(context.Context, string) (record.LastBoot, error) {
	return record.LastBoot{}, nil
}

func (*world) NoteBoot(context.Context, string, record.LastBoot) error { return nil }

// options are those of a run over the world. The judge of its histories knows no preemption.
func (w *world) options(target string) rollout.Options {
	version, err := release.ParseVersion(target)
	if err != nil {
		w.t.Fatal(err)
	}
	return rollout.Options{
		Cluster: "prod", Target: version, Members: w.members, Talos: w, Kubernetes: kube{w}, BMC: w, Store: w,
		RunID: "run-1", Holder: "test", NoPreemption: true,
	}
}

func (w *world) members(ctx context.Context) (members []rollout.Member, err error) {
	err = w.do(ctx, "Members", "", func() error {
		for _, name := range slices.Sorted(maps.Keys(w.boxes)) {
			members = append(members, w.boxes[name].Member)
		}
		return nil
	})
	return members, err
}

// upgrade runs a controller until its end, or its death.
func (w *world) upgrade(o rollout.Options) (rollout.Result, error) {
	return w.carryOut(func() (*rollout.Runner, error) { return rollout.New(o) })
}

func (w *world) carryOut(newRunner func() (*rollout.Runner, error)) (result rollout.Result, err error) {
	runner, err := newRunner()
	if err != nil {
		w.t.Fatal(err)
	}
	err = w.live(func(ctx context.Context) (err error) {
		result, err = runner.Run(ctx)
		return err
	})
	if errors.Is(err, errKilled) {
		result = rollout.Result{}
	}
	return result, err
}

// live is one process of a controller. It returns errKilled if that has died.
func (w *world) live(work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w.cancel, w.dead = cancel, false
	err := work(ctx)
	if w.dead {
		w.dead, w.locked, w.killAt = false, "", 0
		return errKilled
	}
	return err
}
