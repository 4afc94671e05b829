// Package daemon is the controller as a service. It leads its site, serves machines that boot, follows
// the inventory, and executes the runs that people and commits request. Everything that it must remember
// is in the state store. So it may die at any moment, and another controller may take over.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Settings can be changed while the daemon runs.
type Settings struct {
	// AutoInstall installs a node without a request when a new generation marks it install: true.
	AutoInstall bool
	// InstallPoweredOn lets it also power cycle machines that may be in use, after a trial of one of them.
	InstallPoweredOn bool
	// AutoUpgrade upgrades a cluster without a request when its nodes run other versions than the
	// inventory names.
	AutoUpgrade bool
	// AutoConfigure does the same when they run other machine configs.
	AutoConfigure bool
	// AutoDefrag defragments etcd without a request when that frees a tenth of its quota, or ends NOSPACE.
	AutoDefrag bool
	// PlanCommits lets clients ask for the plan of a commit that is not merged.
	PlanCommits bool
	// MaxFailures is for runs that have no limit of their own.
	MaxFailures lifecycle.Share
	Power       power.Limits
	Budgets     install.Budgets
	// RebootsPerDay limits the reboots of a machine by automatic rollouts. 0 means DefaultRebootsPerDay.
	RebootsPerDay int
	// ProbeInterval is the time between two probes of each member. 0 means no probes.
	ProbeInterval time.Duration
}

// allows reports whether the daemon may begin a rollout without a request.
func (s Settings) allows(r api.UpgradeRequest) bool {
	switch kind, _ := r.Kind(); {
	case r.Defrag:
		return s.AutoDefrag
	case kinds.Of(kind).Configures:
		return s.AutoConfigure
	}
	return s.AutoUpgrade
}

// starts reports whether the daemon begins a rollout of a comparison by itself.
func (s Settings) starts(r api.Rollout) bool {
	return !r.Untested && s.allows(api.UpgradeRequest{Config: kinds.Of(r.Kind).Configures})
}

// liveSettings has the Settings that are in use.
type liveSettings struct {
	mu    sync.Mutex
	value Settings
	// changed is closed by the next call of set. It is nil while nobody waits for that.
	changed chan struct{}
}

func (s *liveSettings) get() Settings {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value
}

func (s *liveSettings) set(value Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.value = value

	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// watch returns the settings, and a channel that is closed when they are replaced.
func (s *liveSettings) watch() (Settings, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.changed == nil {
		s.changed = make(chan struct{})
	}

	return s.value, s.changed
}

// Options describe a Daemon. Store and Host are required.
type Options struct {
	Store *store.Store
	Host  Host
	// Site is the value of the label `site` of the nodes that this controller works on. Empty means all
	// nodes.
	Site     string
	Settings Settings
	// KeepEvents is how many of the newest events are kept. 0 means 200,000.
	KeepEvents int
	// Checks returns more checks for Health while the daemon leads. It may be nil.
	Checks func() []api.Check
	// SettingsDrift compares the settings of the daemon with those of its repository. It may be nil.
	SettingsDrift func(source.Status) *api.SettingsDrift
	// Link returns an error while this host has no link in the provisioning network. The daemon then
	// leaves the lead to another controller. It is nil if there is no other.
	Link func() error
	// CheckedOut returns the commit of an inventory whose folder is a git checkout, for the history of a cluster. It may be nil.
	CheckedOut func(g source.Generation, cluster string) store.PastCommit
	// Contact says how commands reach this daemon. It is called while the daemon leads, and may be nil.
	Contact func() kubernetes.Contact
	// IgnoreController lets the daemon of a command change a cluster that a daemon with another state manages.
	IgnoreController bool
	Log              *slog.Logger
}

const (
	defaultKeepEvents = 200_000
	pruneInterval     = time.Hour
	// retryInterval is the time between two attempts to lead the site, or to continue a run.
	retryInterval = 2 * time.Second
)

// Daemon is one controller process. It is safe for concurrent use.
type Daemon struct {
	*environment
	settings    *liveSettings
	inventory   *inventorySync
	leadership  *siteLeadership
	jobs        *jobTable
	plans       *planCache
	comparisons *comparisonCache
	events      *eventLog
	queue       *rolloutQueue
	history     *jobHistory
	open        *openJobs
	leases      *leaseKeeper
	suspender   *suspender
	runner      *jobRunner
	installer   *installer
	rollouts    *rolloutRunner
	manual      *manualJobs
	reconciler  *reconciler
	prober      *prober
	backups     *backupKeeper
	blockers    *blockerDates
}

var _ api.Controller = (*Daemon)(nil)

// New makes a daemon. It does nothing yet.
func New(o Options) (*Daemon, error) {
	if o.Store == nil || o.Host == nil {
		return nil, errors.New("create the daemon: Store and Host are required")
	}
	if o.KeepEvents == 0 {
		o.KeepEvents = defaultKeepEvents
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return assembleDaemon(&environment{opts: o, host: o.Host}), nil
}

// Run works until ctx ends. It leaves runs so that they can be continued. OnGeneration and OnRefusal of
// the source must be Apply and Refuse of this daemon. Run fails if the source has no good generation at
// first.
func (d *Daemon) Run(ctx context.Context, src Source) error {
	d.queue.loadRequested() // a person who watches an upgrade during a restart sees that it continues
	first, err := src.Load(ctx)
	if err != nil {
		return fmt.Errorf("load the inventory from %s: %w", src.Name(), err)
	}
	d.inventory.useSource(src, first)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return src.Run(ctx) })
	group.Go(func() error { return d.campaign(ctx) })
	group.Go(func() error { return d.pruneEvents(ctx) })
	group.Go(func() error { return d.recoverState(ctx) })
	return group.Wait()
}

// recoverState notices when the state can be written again, because an idle daemon has nothing else to write.
func (d *Daemon) recoverState(ctx context.Context) error {
	const interval = 2 * time.Second

	wasWritable := true

	for clock.Sleep(ctx, interval) == nil {
		hadWaiting := len(d.opts.Store.Unstored()) > 0
		if d.opts.Store.Recover() == nil && hadWaiting {
			d.events.wakeReaders()
		}

		err := d.opts.Store.Writable()

		switch {
		case err != nil && wasWritable:
			d.opts.Log.Error("jobs will fail", "error", err)
		case err == nil && !wasWritable:
			d.opts.Log.Info("the state can be written again")
		}

		wasWritable = err == nil
	}

	return nil
}

func (d *Daemon) pruneEvents(ctx context.Context) error {
	for {
		if removed, err := d.opts.Store.PruneEvents(d.opts.KeepEvents); err != nil {
			d.opts.Log.Warn("old events could not be removed", "error", err)
		} else if removed > 0 {
			d.opts.Log.Info("old events were removed", "events", removed, "kept", d.opts.KeepEvents)
		}
		if clock.Sleep(ctx, pruneInterval) != nil {
			return nil //nolint:nilerr // the end of ctx is no failure
		}
	}
}

// Apply uses a new generation of the inventory. Active runs keep the nodes of their plans.
func (d *Daemon) Apply(g source.Generation) {
	g = d.skipUnchanged(g)
	d.inventory.useGeneration(g)
	d.plans.forgetAll() // they were made from the previous generation
	if l, _ := d.leadership.current(); l != nil {
		d.follow(l, g)
	}
}

// follow gives a generation to the controller and the boot services.
func (d *Daemon) follow(l *leading, g source.Generation) {
	d.renewInventory(l)
	if err := l.services.Follow(g); err != nil {
		d.opts.Log.Error("the boot services still use the previous inventory", "generation", g.ID, "error", err)
	}
	d.queue.retryUpgrades()
	l.wake()
}

// renewInventory gives the controller the newest generation, whose credentials it then reads anew.
func (d *Daemon) renewInventory(l *leading) {
	l.renewing.Lock()
	defer l.renewing.Unlock()
	l.controller.SetInventory(d.host.Inventory(d.inventory.newestGeneration()))
}

// Refuse does nothing, because the source has logged why it refused the generation.
func (d *Daemon) Refuse(source.Refusal) {}

// Set changes the settings. The limits of power and the budgets apply to active runs as well.
func (d *Daemon) Set(s Settings) {
	d.settings.set(s)
	if l, _ := d.leadership.current(); l != nil {
		l.controller.SetLimits(s.Power, s.Budgets)
		d.queue.retryUpgrades()
		l.wake()
	}
}
