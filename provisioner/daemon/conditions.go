package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rotate"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// Conditions implements api.Controller.
func (d *Daemon) Conditions(ctx context.Context, cluster string) ([]api.Condition, error) {
	var names []string
	switch g := d.inventory.newestGeneration(); {
	case cluster != "":
		names = []string{cluster}
	case g.Tree != nil:
		names = g.Tree.Clusters()
	}
	records, err := d.open.withStoppedJobs()
	if err != nil {
		return nil, err
	}
	backlogs, err := d.readBacklogs()
	if err != nil {
		return nil, err
	}
	withdrawn, err := d.findWithdrawnRuns(names)
	if err != nil {
		return nil, err
	}
	l, _ := d.leadership.leader()
	stored := condition.Stored{
		Records: records, Backlogs: backlogs, CleanupErrors: d.comparisons.listCleanupErrors(), Withdrawn: withdrawn,
		Recoveries: d.comparisons.listRecoveries(), IsOfCommand: d.own, Unprobed: d.own && !l.hasSweptOnce(),
		NeedsBackupKey: len(d.host.BackupConfig().Recipients) > 0,
	}
	all, err := condition.Read(ctx, d, stored, names, time.Now())
	for i := range all {
		if !d.own { // that of a command has only just begun to look, so it cannot date a blocker
			d.blockers.dateBlockers(&all[i])
		}
	}
	return all, err
}

// findWithdrawnRuns returns the IDs of the rollouts that the inventory of a command no longer asks for. A serving daemon ends
// those by itself.
func (d *Daemon) findWithdrawnRuns(clusters []string) (ids []string, err error) {
	g := d.inventory.newestGeneration()
	if !d.own || g.Tree == nil {
		return nil, nil
	}

	for _, name := range clusters {
		run, err := lastRun(d.opts.Store, name)
		if err != nil {
			return nil, err
		}

		if d.suspender.isWithdrawnRun(g, run) {
			ids = append(ids, run.ID)
		}
	}

	return ids, nil
}

// UnfinishedRotations returns how far the rotations of secrets have come, by the names of the current inventory. It decrypts nothing.
func (d *Daemon) UnfinishedRotations(context.Context) (map[string]*record.Rotation, error) {
	g := d.inventory.newestGeneration()
	records, err := d.registry(g).All()
	unfinished := map[string]*record.Rotation{}
	for name, c := range records {
		if progress := rotate.FindUnfinished(c, g.Folder); progress != nil {
			unfinished[name] = progress
		}
	}
	return unfinished, err
}

// blockerDates has when each blocker without a time of its own was first seen.
type blockerDates struct {
	mu           sync.Mutex
	blockedSince map[string]map[string]time.Time // by cluster and code
}

func newBlockerDates() *blockerDates {
	return &blockerDates{blockedSince: map[string]map[string]time.Time{}}
}

// dateBlockers gives a blocker that has no time of its own the time at which this daemon first saw it.
func (bd *blockerDates) dateBlockers(c *api.Condition) {
	bd.mu.Lock()
	defer bd.mu.Unlock()
	known, seen := bd.blockedSince[c.Cluster], map[string]time.Time{}
	for i, b := range c.Blockers {
		key := b.Code + " " + b.Reason
		if !b.Since.IsZero() {
			continue
		}
		if seen[key] = known[key]; seen[key].IsZero() {
			seen[key] = time.Now().UTC()
		}
		if c.Blockers[i].Since = seen[key]; i == 0 {
			c.Since = seen[key]
		}
	}
	switch {
	case len(seen) > 0:
		bd.blockedSince[c.Cluster] = seen
	case c.Status != api.ConditionUnknown: // a comparison is under way, and may find the same
		delete(bd.blockedSince, c.Cluster)
	}
}

// conditionInterval is the time between two looks for a change of a condition.
const conditionInterval = 10 * time.Second

// logConditions logs the condition of a cluster whenever its status or its blockers change, until the leadership ends.
func (d *Daemon) logConditions(l *leading) error {
	logged := map[string]string{}
	for !d.own && d.opts.Log.Enabled(l.ctx, slog.LevelWarn) && clock.Sleep(l.ctx, conditionInterval) == nil {
		all, err := d.Conditions(l.ctx, "")
		if err != nil {
			continue // the checks of Health report a state that cannot be read
		}
		for _, c := range all {
			gist, level, attrs := string(c.Status), slog.LevelInfo, []any{"cluster", c.Cluster}
			for _, b := range c.Blockers {
				gist += fmt.Sprint(" ", b.Code, b.Reason, b.Nodes)
			}
			if c.Status == api.ConditionUnknown || logged[c.Cluster] == gist {
				continue
			}
			if c.Running != "" {
				attrs = append(attrs, "running", c.Running)
			}
			if len(c.Blockers) > 0 {
				level, attrs = slog.LevelWarn, slices.Concat(attrs, []any{"blockers", blockerTexts(c), "next", c.Next})
			}
			logged[c.Cluster] = gist
			d.opts.Log.Log(l.ctx, level, c.Headline(), attrs...)
		}
	}
	return nil
}

func blockerTexts(c api.Condition) []string {
	texts := make([]string, 0, len(c.Blockers))
	for _, b := range c.Blockers {
		texts = append(texts, b.Message)
	}
	return texts
}
