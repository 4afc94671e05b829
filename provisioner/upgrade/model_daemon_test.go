package upgrade_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

// site lets the real daemon work on a world. It stands for package cluster, which needs BMCs and a Kubernetes API.
type site struct {
	*world
	o     upgrade.Options
	state *store.Store // the daemon's
	// The world's mutex guards the following fields.
	git    source.Generation
	daemon *daemon.Daemon
	made   int // rollouts
}

// serve runs a daemon until ctx ends, and another one some time after each kill.
func (s *site) serve(ctx context.Context) {
	for ctx.Err() == nil {
		d, err := daemon.New(daemon.Options{Store: s.state, Host: s, Settings: daemon.Settings{AutoUpgrade: true, AutoConfigure: true}})
		if err != nil {
			s.t.Error(err)
			return
		}
		life, kill := context.WithCancel(ctx)
		s.with(func() { s.daemon, s.cancel, s.dead, s.locked = d, kill, false, "" })
		if err := d.Run(life, repository{s}); err != nil {
			s.t.Error(err)
		}
		kill()
		time.Sleep(3 * time.Minute)
	}
}

func (w *world) with(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) unfinished() bool { return w.run.ID != "" && w.run.Finished.IsZero() }

// repository is the daemon's source. A history announces its commits itself.
type repository struct{ s *site }

func (r repository) Load(context.Context) (g source.Generation, _ error) {
	r.s.with(func() { g = r.s.git })
	return g, nil
}
func (repository) Run(context.Context) error { return nil }
func (repository) Status() source.Status     { return source.Status{} }
func (repository) Reload()                   {}
func (repository) Name() string              { return "the model" }

// nothingBoots is the prober and the boot services of a site in which nothing is installed.
type nothingBoots struct{ talos.Prober }

func (nothingBoots) Listen(context.Context) error   { return nil }
func (nothingBoots) Run(context.Context) error      { return nil }
func (nothingBoots) Close()                         {}
func (nothingBoots) Follow(source.Generation) error { return nil }

// Inventory and the rest of daemon.Host.
func (*site) Inventory(source.Generation) provisioner.Inventory { return provisioner.Inventory{} }
func (*site) Prepare(context.Context, provisioner.Plan) error   { return nil }

func (*site) Services(*provisioner.Controller, source.Generation) (daemon.Services, error) {
	return nothingBoots{}, nil
}

func (s *site) Controller(i provisioner.Inventory, onEvent func(store.Event)) (*provisioner.Controller, error) {
	return provisioner.New(provisioner.Options{
		Inventory: i, Prober: nothingBoots{}, Store: s.state, OnEvent: onEvent,
		Dial: func(context.Context, inventory.Node) (provisioner.BMC, error) { return nil, errAway },
	})
}

func (s *site) Upgrade(_ context.Context, r web.UpgradeRequest, g source.Generation, _ *provisioner.Controller, _ func(store.Event)) (daemon.Upgrade, error) {
	j := s.newJob(upgradeStore{s.world, s.state})
	j.o.Continue, j.o.Stops = r.Continue, r.Stops
	j.o.Configs = configsOf(s.world, g.Tree.Nodes[0].MachineConfig)
	var run upgrade.Run
	s.with(func() { run = s.run })
	switch {
	case r.Reboot:
		j.o.Software = upgrade.SoftwareReboot
	case r.Config:
		j.o.Software, j.o.Target = upgrade.SoftwareConfig, upgrade.Version{}
	case r.Continue:
		j.o.Software, j.o.Target = run.Software, run.Target
	default:
		d := declared[slices.IndexFunc(declared, func(d declaration) bool { return d.asks(r) })]
		j.o.Software, j.o.Target = d.software, version(s.t, d.in(g.Tree))
	}
	return j, nil
}

// removalHolder has the lock of the world during a removal.
const removalHolder = "the removal"

func (s *site) Removal(context.Context, web.RemovalRequest, string, source.Generation, func(store.Event)) (daemon.Removal, error) {
	j := s.newJob(nil)
	var unfinished bool
	if s.with(func() { unfinished = s.unfinished() }); unfinished {
		return nil, cluster.Refused(cluster.CodeUnfinished)
	}
	return removalJob{j}, nil
}

// job is a rollout that the daemon has asked for.
type job struct {
	w      *world
	o      upgrade.Options
	runner *upgrade.Runner
}

func (s *site) newJob(runs upgrade.Store) *job {
	j := &job{w: s.world, o: s.o}
	s.with(func() {
		s.made++
		j.o.Store, j.o.RunID = runs, fmt.Sprint("run-", s.made)
	})
	return j
}

// Follow asks the daemon, and not the world, so that a daemon with an old inventory would show.
func (j *job) Follow(newest func() source.Generation, _ bool) {
	if d, found := declarationOf(j.o.Software); found {
		j.o.Wanted = func(_ context.Context, r upgrade.Record) error {
			if named := d.in(newest().Tree); named != cmp.Or(j.o.Target.String(), r.Config) {
				return errors.New("the inventory names " + named)
			}
			return nil
		}
	}
}

func (j *job) prepare() (err error) {
	k := rolloutKinds[slices.IndexFunc(rolloutKinds, func(k kind) bool { return k.software == j.o.Software })]
	j.runner, err = k.runner(j.w, j.o)
	return err
}

func (j *job) Plan(ctx context.Context) (upgrade.Plan, error) {
	if err := j.prepare(); err != nil {
		return upgrade.Plan{}, err
	}
	plan, err := j.runner.Plan(ctx)
	if plan.Continues != "" {
		j.o.RunID = plan.Continues
	}
	return plan, err
}

func (j *job) Run(ctx context.Context, plan upgrade.Plan) (upgrade.Result, error) {
	if err := cluster.Admit(plan, j.o.Continue); err != nil {
		return upgrade.Result{}, fmt.Errorf("%w: %w", upgrade.ErrParked, err)
	}
	return j.runner.Run(ctx)
}

func (*job) Abandon(context.Context) (upgrade.Result, error) {
	return upgrade.Result{}, errors.ErrUnsupported
}

func (j *job) RunID() string { return j.o.RunID }

type removalJob struct{ *job }

func (removalJob) Plan(context.Context) (cluster.RemovalPlan, error) {
	return cluster.RemovalPlan{}, errors.ErrUnsupported
}
func (removalJob) Remains() string { return "" }

func (j removalJob) Run(ctx context.Context) error {
	unlock, err := j.w.Lock(ctx, j.o.Cluster, removalHolder)
	if err != nil {
		return err
	}
	err = j.w.inRack().remove(ctx, j.o, "w-1")
	return errors.Join(err, unlock(context.WithoutCancel(ctx)))
}

// upgradeStore also writes the run to where the daemon reads it.
type upgradeStore struct {
	*world
	state *store.Store
}

func (s upgradeStore) SaveRun(ctx context.Context, run upgrade.Run) error {
	return s.do(ctx, "SaveRun", "", func() error {
		s.run = run
		return s.state.SaveUpgradeRun(run.Cluster, run)
	})
}
