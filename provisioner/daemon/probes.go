package daemon

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/probe"
)

// DefaultProbeInterval is the usual Settings.ProbeInterval.
const DefaultProbeInterval = 30 * time.Second

// sweep is the result of probing all nodes once. It belongs to one leadership.
type sweep struct {
	health   map[string]api.NodeHealth // by the node's ID
	clusters []api.ClusterHealth
	at       time.Time
	// requests is how many requests for a probe it answers.
	requests int64
}

// prober watches the health of the nodes and the clusters. Its results belong to a leadership.
type prober struct {
	*environment
	settings    *liveSettings
	inventory   *inventorySync
	jobs        *jobTable
	comparisons *comparisonCache
	events      *eventLog
	open        *openJobs
	queue       *rolloutQueue

	requests atomic.Int64 // counts the calls of probeNow
	// answersOnce is for a command that only looks. It shows its sweep however long the comparison after it takes.
	answersOnce bool
}

// probeNodes sweeps at each interval, and sooner after a job or a change of the inventory, until the leadership ends.
func (pr *prober) probeNodes(l *leading) error {
	if pr.own {
		return nil
	}
	select {
	case <-l.resumed: // the interrupted runs have their nodes again
	case <-l.ctx.Done():
	}
	var seen probeTrigger
	p := pr.newProber()
	p.Tell = pr.tellHealth
	firstSweep := sync.OnceValue(time.Now)
	p.Publish = func(health map[string]api.NodeHealth, clusters []api.ClusterHealth) {
		pr.compareRecovered(l.swept.Swap(&sweep{health, clusters, time.Now(), seen.requests}), health, firstSweep())
		if err := pr.open.settleHealthy(health, pr.jobs.isBusy); err != nil {
			pr.opts.Log.Warn("the open installations could not be compared with the health of their nodes", "error", err)
		}
	}
	p.LostNode = pr.comparisons.compareSoon // the last comparison may list it as a member without a file
	defer p.Wait()
	var (
		last       time.Time
		complained string
		followed   string
		unpin      = func() {}
	)
	defer func() { unpin() }()
	for pause := time.Duration(0); clock.Sleep(l.ctx, pause) == nil; {
		interval := pr.awaitInterval(l.ctx)
		g, now := pr.probeTrigger()
		pause = min(probePoll, cmp.Or(interval, probePoll))
		if interval <= 0 || now == seen && time.Since(last) < interval && !p.TakeLoginNews() {
			continue
		}
		if now.reloads != seen.reloads {
			p.RetryPasswords()
		}
		if g.ID != followed || now.generation != seen.generation || now.reloads != seen.reloads {
			followed = g.ID
			unpin()
			unpin = g.Pin()
			p.SawEtcd = func(name string) error {
				_, err := pr.registry(g).NoteEtcd(name)
				return err
			}
			p.Follow(g.Tree.Nodes, func() probe.Sources { return pr.host.ProbeSources(g) })
		}
		sweepNodes := p.Sweep
		if now.requests != seen.requests {
			sweepNodes = p.SweepOnRequest
		}
		last, seen = time.Now(), now
		problem := fault.Text(surviving(func() error { return sweepNodes(l.ctx, interval) }))
		if problem != "" && problem != complained && l.ctx.Err() == nil {
			pr.opts.Log.Error("node probes failed; retrying", "error", problem)
		}
		complained = problem
	}
	return nil
}

// awaitInterval returns the interval of the probes as soon as they are enabled, or 0 if ctx ends first.
func (pr *prober) awaitInterval(ctx context.Context) time.Duration {
	for {
		settings, changed := pr.settings.watch()
		if settings.ProbeInterval > 0 {
			return settings.ProbeInterval
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return 0
		}
	}
}

// probePoll is the time between two looks whether a sweep is due.
const probePoll = 250 * time.Millisecond

func (pr *prober) newProber() *probe.Prober {
	return &probe.Prober{Store: pr.opts.Store, Site: pr.opts.Site, Elsewhere: pr.ofAnotherSite, Working: pr.working}
}

// probeTrigger changes when a sweep is due early.
type probeTrigger struct {
	generation       string
	reloads, changes int
	requests         int64
}

func (pr *prober) probeTrigger() (source.Generation, probeTrigger) {
	t := probeTrigger{reloads: pr.inventory.countReloads(), changes: pr.comparisons.countAllChanges(), requests: pr.requests.Load()}
	g := pr.inventory.newestGeneration()
	t.generation = fmt.Sprint(g.LastChange(""))
	return g, t
}

// sweepSlack is how much longer than two intervals a result counts as current, because a sweep takes its time.
const sweepSlack = 30 * time.Second

// tellHealth is tell for an event that is no step of a job.
func (pr *prober) tellHealth(e store.Event) error {
	if err := pr.opts.Store.TellOrKeep(e); err != nil {
		return err
	}
	pr.opts.Log.Warn("health changed", "of", e.Subject(), "health", e.Health, "reason", e.Error)
	pr.events.wakeReaders()
	return nil
}

// compareRecovered makes a comparison due for each cluster with a node that has become healthy, because the last one may lack
// it. An event would not do: there is none for a site that was off as a whole. previous is nil after the first sweep.
func (pr *prober) compareRecovered(previous *sweep, health map[string]api.NodeHealth, firstSweep time.Time) {
	comparisons := pr.comparisons.listComparisons()
	due := map[string]bool{}

	for id, now := range health {
		cluster, _, _ := strings.Cut(id, "/")

		// A node may have come up before the first sweep, and after a comparison that has ended later.
		mayLackNode := len(comparisons[cluster].Unknown) > 0 && comparisons[cluster].Time.Before(firstSweep)

		hasRecovered := false
		if previous != nil {
			before, wasListed := previous.health[id]
			hasRecovered = wasListed && before.Status != lifecycle.Healthy && before.Status != lifecycle.Progressing
		}

		if now.Status == lifecycle.Healthy && (mayLackNode || hasRecovered) {
			due[cluster] = true
		}
	}

	for cluster := range due {
		pr.comparisons.noteRecovery(cluster)
		pr.queue.retryNow(cluster)
	}
}

// interruptedGrace is how long a node counts as worked on after its job has lost its process. A restarted daemon
// continues the job, and a reboot that was ordered takes its time.
const interruptedGrace = 15 * time.Minute

// working returns the IDs of the nodes that jobs are changing now. A node that only waits for its turn is not among them.
func (pr *prober) working(records []store.Node) (map[string]probe.Work, error) {
	holders, err := pr.opts.Store.Holders() // they include the jobs of other controllers
	if err != nil {
		return nil, err
	}
	working, claimed, active := map[string]probe.Work{}, map[string]bool{}, map[string]bool{}
	for _, h := range holders {
		claimed[h.Key] = true
	}
	for _, j := range activeJobsOf[operation](pr.jobs) {
		active[j.past.ID] = true
		if !is[*installOp](j.job) { // the records show how far an installation is
			for _, name := range j.nodes {
				working[j.past.Cluster+"/"+name] = probe.Active
			}
		}
	}
	for _, r := range records {
		id := r.Cluster + "/" + r.Name
		switch {
		case !isUnderWay(r), working[id] == probe.Active:
		case active[r.Run], claimed[id]:
			working[id] = probe.Active
		case pr.mayContinue(r):
			working[id] = probe.Interrupted
		}
	}
	return working, nil
}

// mayContinue reports whether the job of a node has only just lost its process, and was not given up. A rollout that is
// blocked may be waiting for this very node, as after a power cut.
func (pr *prober) mayContinue(r store.Node) bool {
	if time.Since(r.Since) >= interruptedGrace || pr.queue.blockedUpgrades()[r.Cluster] != "" {
		return false
	}
	var rollout rollout.Run
	_, errRollout := pr.opts.Store.UpgradeRun(r.Cluster, &rollout)
	run, isUnfinished, errRun := pr.opts.Store.UnfinishedRun(r.Cluster, pr.opts.Site)
	rolloutEnded := rollout.ID != "" && rollout.ID == r.Run && !rollout.Finished.IsZero()
	installEnded := run.ID != "" && run.ID == r.Run && !isUnfinished
	hasEnded := rolloutEnded || installEnded
	return errRollout != nil || errRun != nil || !hasEnded
}

// isUnderWay reports whether a record is between the first step that may disturb the node and the end of its job.
func isUnderWay(r store.Node) bool {
	state := lifecycle.State(r.State)
	return state.Between(lifecycle.Cordoned, lifecycle.Upgraded) ||
		state.Between(lifecycle.Identified, lifecycle.Ready) && !install.Ended(r, api.Goal(r.Goal))
}

const (
	notLeading  = "this controller does not lead the node's site"
	reasonStale = "Stale"
	staleText   = "its last probe is too old"
	staleHint   = "check the daemon log"
)

// lastSweep returns the newest sweep, which is empty before the first. If the daemon does not probe, it returns nil and why.
func lastSweep(l *leading, settings Settings) (last *sweep, whyNone string) {
	switch {
	case l == nil:
		return nil, notLeading
	case settings.ProbeInterval <= 0 && !l.sweptOnce.Load():
		return nil, "serve.probeInterval is 0s"
	}
	return cmp.Or(l.swept.Load(), &sweep{}), ""
}

// isStale reports whether a sweep is too old to be shown as current.
func (pr *prober) isStale(s *sweep, settings Settings) bool {
	return !pr.answersOnce && time.Since(s.at) > 2*settings.ProbeInterval+sweepSlack
}

// healthOf returns the current health of a node. l is nil unless the daemon leads.
func (pr *prober) healthOf(l *leading, settings Settings, n inventory.Node, working bool) api.NodeHealth {
	unknown := func(reason, message string) api.NodeHealth {
		return api.NodeHealth{Status: lifecycle.HealthUnknown, Reason: reason, Message: message}
	}
	last, whyNone := lastSweep(l, settings)
	switch {
	case pr.own && !l.hasSweptOnce():
		return api.Unprobed(n.Cluster, n.Name).Health
	case pr.ofAnotherSite(n):
		return unknown(api.ReasonNotProbed, notLeading)
	case last == nil:
		return unknown(api.ReasonNotProbed, whyNone)
	}
	h, found := last.health[n.ID()]
	switch {
	case !found:
		h = unknown(api.ReasonNotProbed, "it has not been probed yet")
	case pr.isStale(last, settings):
		stale := unknown(reasonStale, staleText)
		stale.Hint, stale.Checked, stale.Member, stale.Held = staleHint, h.Checked, h.Member, h.Held
		h = stale
	}
	if working {
		return probe.Working(h)
	}
	return h
}

// Statuses implements api.Controller.
func (d *Daemon) Statuses(_ context.Context, cluster string) ([]api.NodeStatus, error) {
	settings := d.settings.get()
	g := d.inventory.newestGeneration()
	statuses := []api.NodeStatus{}
	if g.Tree == nil {
		return statuses, nil
	}
	records, err := d.opts.Store.Status(cluster)
	if err != nil {
		return nil, err
	}
	working, err := d.prober.working(records)
	if err != nil {
		return nil, err
	}
	changed := lastChanges(records)
	l, _ := d.leadership.leader()
	syncOf := d.prober.syncs(l, g, records)
	for _, n := range g.Tree.Nodes {
		if cluster == "" || n.Cluster == cluster {
			health := d.prober.healthOf(l, settings, n, false)
			// The probe has allowed for a job that had lost its process before.
			isJudged := working[n.ID()] == probe.Interrupted && health.Checked.After(changed[n.ID()])
			if working[n.ID()] != probe.Idle && !isJudged && !probe.IsOffSince(health, changed[n.ID()]) {
				health = d.prober.healthOf(l, settings, n, true)
			}
			health = l.orPreview(n.ID(), health)
			statuses = append(statuses, api.NodeStatus{Cluster: n.Cluster, Node: n.Name, Health: health, Sync: syncOf(n, health)})
		}
	}
	return statuses, nil
}
