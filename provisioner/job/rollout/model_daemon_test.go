package rollout_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// site lets the real daemon work on a world. It stands for package cluster, which needs BMCs and a Kubernetes API.
type site struct {
	*world
	bareHost
	o     rollout.Options
	state *store.Store // the daemon's
	// The world's mutex guards the following fields.
	git      source.Generation
	daemon   *daemon.Daemon
	settings daemon.Settings
	made     int // rollouts
	// onRun is called when a job begins, and the function that it returns when the job has ended.
	onRun func(*job) func(error)
	// beforeStart is called while no daemon runs.
	beforeStart func()
	// betweenPolls keeps commits from the daemon until it asks. Only the history's goroutine uses it.
	betweenPolls bool
}

// bareHost has neither backups nor controller Leases. Its Host is nil, because no history probes a node, plans a commit, or
// works on snapshots or data disks.
type bareHost struct{ daemon.Host }

func (bareHost) BackupConfig() backup.Config { return backup.Config{} }

func (bareHost) ControllerLeases(context.Context, string, source.Generation) (controllers.API, error) {
	return nil, errors.ErrUnsupported
}

// serve runs a daemon until ctx ends, and another one some time after each kill.
func (s *site) serve(ctx context.Context) {
	for ctx.Err() == nil {
		var settings daemon.Settings
		s.with(func() { s.beforeStart(); settings = s.settings })
		d, err := daemon.New(daemon.Options{Store: s.state, Host: s, Settings: settings})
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
func (repository) Name() string              { return "the model" }

func (repository) Inspect(context.Context, string, func(source.Proposal) error) error {
	return source.ErrNoProposal
}

// Reload delivers a commit that no poll has found yet.
func (r repository) Reload() {
	if r.s.betweenPolls {
		r.s.betweenPolls = false
		r.s.daemon.Apply(r.s.git)
	}
}

// nothingBoots is the prober and the boot services of a site in which nothing is installed.
type nothingBoots struct{ talos.Prober }

func (nothingBoots) Listen(context.Context) error   { return nil }
func (nothingBoots) Run(context.Context) error      { return nil }
func (nothingBoots) Close()                         {}
func (nothingBoots) Follow(source.Generation) error { return nil }

// Inventory and the rest of daemon.Host.
func (*site) Inventory(source.Generation) install.Inventory { return install.Inventory{} }
func (*site) Prepare(context.Context, install.Plan) error   { return nil }

func (*site) Services(*install.Controller, source.Generation) (daemon.Services, error) {
	return nothingBoots{}, nil
}

func (s *site) Controller(i install.Inventory, onEvent func(store.Event)) (*install.Controller, error) {
	return install.New(install.Options{
		Inventory: i, Prober: nothingBoots{}, Store: s.state, OnEvent: onEvent,
		Dial: func(context.Context, inventory.Node) (install.BMC, error) { return nil, errAway },
	})
}

func (s *site) Upgrade(_ context.Context, r api.UpgradeRequest, g source.Generation, _ *install.Controller, publish func(store.Event)) (daemon.Upgrade, error) {
	if r.Cluster != g.Tree.Nodes[0].Cluster {
		return nil, errors.New("the inventory has no cluster " + r.Cluster)
	}
	j := s.newJob(upgradeStore{s.world, s.state})
	j.request, j.o.Cluster, j.o.Continue, j.o.Stops, j.o.Downgrade = r, r.Cluster, r.Continue, r.Stops, r.Downgrade
	j.o.Publish = publish
	j.obey(g.Tree)
	j.o.Configs = spelledConfigs{configsOf(s.world, g.Tree.Nodes[0].MachineConfig), g.Tree.Nodes[0]}
	var run rollout.Run
	s.with(func() { run = s.run })
	switch {
	case r.Reboot:
		j.o.Software, j.o.Target = rollout.SoftwareReboot, release.Version{}
	case r.Config:
		j.o.Software, j.o.Target = rollout.SoftwareConfig, release.Version{}
	case r.Continue:
		j.o.Software, j.o.Target, j.explicit = run.Software, run.Target, !run.Follows
	case r.To != "":
		j.o.Software, j.o.Target, j.explicit = rollout.SoftwareTalos, version(s.t, r.To), true
	default:
		d := declared[slices.IndexFunc(declared, func(d declaration) bool { return d.asks(r) })]
		j.o.Software, j.o.Target = d.software, version(s.t, d.in(g.Tree))
	}
	if d, found := declarationOf(j.o.Software); found {
		if j.named = d.in(g.Tree); r.Continue && !j.explicit {
			j.named = cmp.Or(j.o.Target.String(), j.named)
		}
	}
	return j, nil
}

// Fingerprint and AskedValues let the daemon follow the values of a config.
func (*site) Fingerprint(_ source.Generation, n inventory.Node) (string, error) {
	return n.MachineConfig + n.VersionContract, nil
}

func (*site) AskedValues(_ source.Generation, n inventory.Node, values []string) ([]string, error) {
	wanted := configsOf(nil, n.MachineConfig).wanted
	config, err := spellConfig(wanted.live, n)
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool {
		if late, isLate := strings.CutPrefix(v, "late="); isLate {
			return late != wanted.late
		}
		return len(compare.AsksFor(config, []string{v})) == 0
	}), err
}

// obey takes the options from the section upgrade of an inventory.
func (j *job) obey(tree *inventory.Tree) {
	p := tree.Nodes[0].Upgrade
	j.o.Windows, j.o.BMCRescue, j.o.SingleNode, j.o.Granted = p.Windows, p.BMCRescue, p.SingleNode, policyOf(tree, nil).Granted
	excluded := kinds.MergeExclusions(j.request.Exclude, p.Exclude, j.request.Continue)
	j.o.Exclude = strings.Fields(strings.ReplaceAll(excluded, ",", " "))
	j.o.ExcludedByInventory = slices.DeleteFunc(slices.Clone(j.o.Exclude), func(name string) bool { return name == j.request.Exclude })
	j.excludedByGit = strings.Fields(p.Exclude)
	if j.request.Canary != "" {
		j.o.Canary = []string{j.request.Canary}
	}
}

// policyOf returns what an inventory allows a rollout that was planned without some nodes.
func policyOf(tree *inventory.Tree, leftOut []string) rollout.Policy {
	p := tree.Nodes[0].Upgrade
	policy := rollout.Policy{Windows: p.Windows}
	if p.Exclude != "" && !slices.Contains(leftOut, p.Exclude) {
		policy.Exclude = []string{p.Exclude}
	}
	if p.BMCRescue {
		policy.Granted = []approval.Risk{approval.BMCRescue}
	}
	if p.SingleNode {
		policy.Granted = append(policy.Granted, approval.SingleNode)
	}
	return policy
}

// removalHolder has the lock of the world during a removal.
const removalHolder = "the removal"

func (s *site) Removal(context.Context, api.RemovalRequest, string, source.Generation, func(store.Event)) (daemon.Removal, error) {
	j := s.newJob(nil)
	var unfinished bool
	if s.with(func() { unfinished = s.unfinished() }); unfinished {
		return nil, live.Refused(remove.CodeUnfinished)
	}
	if !slices.ContainsFunc(s.inRack().nodes, func(n inventory.Node) bool { return n.Name == "w-1" }) { // as remove.NewRemoval
		return nil, errors.New("the inventory has no node w-1")
	}
	return removalJob{j}, nil
}

// job is a rollout that the daemon has asked for.
type job struct {
	w       *site
	o       rollout.Options
	runner  *rollout.Runner
	request api.UpgradeRequest
	// explicit means that its target is not that of git. named is the target of git that it is about.
	explicit bool
	named    string
	// excludedByGit is from the time of its plan.
	excludedByGit []string
	// keys are those of the config that its plan changes.
	keys []string
}

func (s *site) newJob(runs rollout.Store) *job {
	j := &job{w: s}
	s.with(func() {
		s.made++
		j.o = s.o
		j.o.Store, j.o.RunID = runs, fmt.Sprint("run-", s.made)
	})
	return j
}

// Follow asks the daemon, and not the world, so that a daemon with an old inventory would show.
func (j *job) Follow(newest func() source.Generation, automatic bool) {
	j.o.Policy = func() rollout.Policy { return policyOf(newest().Tree, j.excludedByGit) }
	j.o.Unattended = j.request.Digest == "" && !automatic
	j.o.Automatic = automatic
	if d, found := declarationOf(j.o.Software); found && !j.explicit {
		j.o.Wanted = func(_ context.Context, r rollout.Record) error {
			if named := d.in(newest().Tree); named != cmp.Or(j.o.Target.String(), r.Config) {
				return errors.New("the inventory names " + named)
			}
			return nil
		}
	}
}

func (j *job) prepare() (err error) {
	k := rolloutKinds[slices.IndexFunc(rolloutKinds, func(k kind) bool { return k.software == j.o.Software })]
	j.runner, err = k.runner(j.w.world, j.o)
	return err
}

func (j *job) Plan(ctx context.Context) (rollout.Plan, error) {
	if err := j.prepare(); err != nil {
		return rollout.Plan{}, err
	}
	plan, err := j.runner.Plan(ctx)
	if plan.Continues != "" {
		j.o.RunID = plan.Continues
	}
	for _, n := range plan.Nodes {
		j.keys = append(j.keys, n.Keys...)
	}
	return plan, err
}

func (j *job) Compare(ctx context.Context) (rollout.Plan, error) { return j.Plan(ctx) }

func (*job) CompareOnly(map[string]bool) {}

func (*job) Unmanaged(context.Context) ([]api.UnmanagedMember, error) { return nil, nil }

func (j *job) Run(ctx context.Context, plan rollout.Plan) (rollout.Result, error) {
	if err := cluster.Admit(plan, j.o.Continue); err != nil {
		return rollout.Result{}, fmt.Errorf("%w: %w", rollout.ErrParked, err)
	}
	ended := j.w.onRun(j)
	result, err := j.runner.Run(ctx)
	ended(err)
	return result, err
}

func (j *job) Abandon(ctx context.Context) (rollout.Result, error) {
	if err := j.prepare(); err != nil {
		return rollout.Result{}, err
	}
	return j.runner.Abandon(ctx)
}

func (j *job) Withdraw(ctx context.Context, id string) (rollout.Result, error) {
	if err := j.prepare(); err != nil {
		return rollout.Result{}, err
	}
	return j.runner.Withdraw(ctx, id)
}

func (j *job) Uncordon(ctx context.Context, all bool) (rollout.Result, error) {
	if err := j.prepare(); err != nil {
		return rollout.Result{}, err
	}
	return j.runner.Uncordon(ctx, all)
}

// EndRemovalHooks is the real one.
func (j *job) EndRemovalHooks(ctx context.Context) error {
	var owes bool
	if j.w.with(func() { owes = j.w.removal.ID != "" }); !owes {
		return nil
	}
	r := j.w.inRack()
	defer r.exchange()
	o := r.clusterOptions(j.o)
	o.Request.Cluster = "prod"
	u, err := cluster.New(ctx, o)
	if err != nil {
		return err
	}
	return remove.EndRemovalHooks(ctx, u)
}

func (j *job) KeepApproval() { j.runner.KeepApproval() }

func (j *job) RunID() string { return j.o.RunID }

type removalJob struct{ *job }

// Plan has no findings, so the daemon admits the removal. The real one in Run plans under the cluster's locks.
func (removalJob) Plan(context.Context) (remove.RemovalPlan, error) {
	return remove.RemovalPlan{}, nil
}

func (removalJob) Follow(func() source.Generation) {}

func (removalJob) Remains() string { return "" }

func (j removalJob) Run(ctx context.Context) error {
	unlock, err := j.w.Lock(ctx, j.o.Cluster, removalHolder)
	if err != nil {
		return err
	}
	r := j.w.inRack()
	j.o.Windows, r.newest = nil, func() source.Generation {
		nodes := slices.Clone(r.nodes)
		r.with(func() {
			for i := range nodes {
				nodes[i].Upgrade = j.w.git.Tree.Nodes[0].Upgrade
			}
		})
		return source.Generation{Tree: &inventory.Tree{Nodes: nodes}}
	}
	err = r.remove(ctx, j.o, "w-1")
	return errors.Join(err, unlock(context.WithoutCancel(ctx)))
}

// upgradeStore also writes the run to where the daemon reads it.
type upgradeStore struct {
	*world
	state *store.Store
}

func (s upgradeStore) SaveRun(ctx context.Context, run rollout.Run) error {
	return s.do(ctx, "SaveRun", "", func() error {
		s.run = run
		return s.state.SaveUpgradeRun(run.Cluster, run)
	})
}

// Record writes only the beginning and the end of a turn, because each write to the state is slow.
func (s upgradeStore) Record(ctx context.Context, r rollout.Record, e store.Event) error {
	err := s.world.Record(ctx, r, e)
	if err == nil && (startsTurn(e) || slices.Contains([]lifecycle.State{lifecycle.Failed, lifecycle.Upgraded, lifecycle.Pending, lifecycle.Held}, r.State) || e.Previous == string(lifecycle.Failed)) {
		err = s.state.RecordUpgrade(r.Cluster, r.Node, r, e)
	}
	return err
}
