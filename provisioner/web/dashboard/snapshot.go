package dashboard

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// snapshot is the state of the fleet at one moment. All pages share it, so it must not be changed.
type snapshot struct {
	time        time.Time
	nodes       []nodeRow // by cluster and name
	clusters    []string
	runs        []api.RunInfo
	upgrades    []api.UpgradeInfo
	jobs        []api.Job
	kinds       map[string]string // of jobs, by their IDs
	collisions  []api.Collision
	unknown     []store.Unknown    // the last seen first
	inventory   *api.InventoryInfo // nil if none is loaded
	health      []api.Check
	comparisons []api.Comparison
	conditions  []api.Condition
	backups     []api.BackupStatus
	verdicts    []api.ClusterHealth
}

// comparison returns the last comparison of a cluster, or the zero one.
func (s *snapshot) comparison(cluster string) api.Comparison {
	if i := slices.IndexFunc(s.comparisons, func(c api.Comparison) bool { return c.Cluster == cluster }); i >= 0 {
		return s.comparisons[i]
	}
	return api.Comparison{}
}

// snapshotCache keeps the newest snapshot, so that many viewers cost no more than one.
type snapshotCache struct {
	control Controller
	now     func() time.Time
	lock    chan struct{} // protects the fields below; waiting for it can be interrupted
	last    *snapshot
	begun   time.Time // when the last snapshot was begun
	until   time.Time // when the next one may be made
}

// freshness is how long a snapshot is used. A slow one is used for ten times as long as it took.
const freshness = 400 * time.Millisecond

func newSnapshotCache(c Controller, now func() time.Time) *snapshotCache {
	return &snapshotCache{control: c, now: now, lock: make(chan struct{}, 1)}
}

// get returns a fresh snapshot. For a live page after an event, the snapshot is newer than the
// event, even if the page has to wait until the next one may be made.
func (c *snapshotCache) get(ctx context.Context) (*snapshot, error) {
	var since time.Time
	if to, live := ctx.Value(captureKey{}).(*capture); live {
		since = to.since
	}
	for {
		s, pause, err := c.try(ctx, since)
		if err != nil || s != nil {
			return s, err
		}
		if clock.Sleep(ctx, pause) != nil {
			return nil, ctx.Err()
		}
	}
}

// try returns a snapshot, or how long to wait for the next one.
func (c *snapshotCache) try(ctx context.Context, since time.Time) (*snapshot, time.Duration, error) {
	select {
	case c.lock <- struct{}{}:
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
	defer func() { <-c.lock }()
	now := time.Now()
	if c.last != nil && now.Before(c.until) {
		if c.begun.Before(since) {
			return nil, c.until.Sub(now), nil
		}
		return c.last, 0, nil
	}
	s, err := takeSnapshot(ctx, c.control, c.now())
	if err != nil {
		return nil, 0, err
	}
	c.last, c.begun, c.until = s, now, time.Now().Add(max(freshness, min(10*time.Since(now), 10*time.Second)))
	return s, 0, nil
}

// forget drops the last snapshot after a change by a viewer, who must see the result at once.
func (c *snapshotCache) forget() {
	c.lock <- struct{}{}
	c.last = nil
	<-c.lock
}

func takeSnapshot(ctx context.Context, c Controller, now time.Time) (*snapshot, error) {
	s := &snapshot{time: now, health: c.Health(ctx)}
	var (
		fleet    []api.InventoryNode
		records  []store.Node
		holds    []store.Hold
		statuses []api.NodeStatus
	)
	for _, read := range []func() error{
		func() (err error) { fleet, err = c.Fleet(ctx, ""); return err },
		func() (err error) { records, err = c.Nodes(ctx, ""); return err },
		func() (err error) { holds, err = c.Holds(ctx); return err },
		func() (err error) { s.collisions, err = c.Collisions(ctx); return err },
		func() (err error) { s.unknown, err = c.Unknown(ctx); return err },
		func() (err error) { s.runs, err = c.Runs(ctx); return err },
		func() (err error) { s.upgrades, err = c.Upgrades(ctx); return err },
		func() (err error) { s.jobs, err = c.Jobs(ctx, ""); return err },
		func() (err error) { s.comparisons, err = c.Comparisons(ctx); return err },
		func() (err error) { s.backups, err = c.BackupStatuses(ctx); return err },
		func() (err error) { s.verdicts, err = c.ClusterHealths(ctx, ""); return err },
		func() (err error) { statuses, err = c.Statuses(ctx, ""); return err }, // last, so that no record is newer than its sync status
	} {
		if err := read(); err != nil {
			return nil, fmt.Errorf("read the state of the fleet: %w", err)
		}
	}
	if info, err := c.Inventory(ctx); err == nil {
		s.inventory = &info
	}
	slices.SortStableFunc(s.unknown, func(a, b store.Unknown) int { return b.Seen.Compare(a.Seen) })
	s.nodes = joinNodes(fleet, records, holds, s.collisions)
	s.seeKinds()
	s.seeMachines()
	s.seeStatuses(statuses)
	for _, n := range s.nodes {
		if len(s.clusters) == 0 || s.clusters[len(s.clusters)-1] != n.Cluster {
			s.clusters = append(s.clusters, n.Cluster)
		}
	}
	var err error
	s.conditions, err = c.Conditions(ctx, "")
	for i, n := range s.nodes {
		s.nodes[i].Record = s.reviseHint(n.Record, n.Health)
	}
	return s, err
}

// reviseHint returns a record with the hint that status shows for it. The record may be nil.
func (s *snapshot) reviseHint(r *store.Node, h api.NodeHealth) *store.Node {
	if r == nil || r.Hint == "" {
		return r
	}

	var history []store.Past
	if i := slices.IndexFunc(s.jobs, func(j api.Job) bool { return j.ID == r.Run }); i >= 0 {
		history = append(history, s.jobs[i].Past)
	}

	revised := *r
	revised.Hint = condition.ReviseHint(*r, h, s.findCondition(r.Cluster), history)

	return &revised
}

// seeKinds notes the kind of each known job, because records and events only have its ID.
func (s *snapshot) seeKinds() {
	s.kinds = make(map[string]string, len(s.jobs))
	for _, j := range s.jobs {
		s.kinds[j.ID] = j.Kind
	}
	for _, u := range s.upgrades {
		s.kinds[u.ID] = u.Software
	}
	for i := range s.nodes {
		s.nodes[i].jobKind = s.kinds[s.nodes[i].record().Run]
	}
}
