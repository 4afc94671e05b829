// Package restore reads and writes the unfinished etcd restore in a cluster's record. While there is one, nothing else may
// bootstrap, change or back up the cluster.
package restore

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// Kind names a restore in the history, and is its change in an approved plan.
const Kind = record.KindRestore

// Record is stored before each step that it describes (I8).
type Record record.Restore

// Load returns the unfinished restore of a cluster. Its Run is empty if there is none.
func Load(registry clusters.Registry, cluster string) (Record, error) {
	c, err := registry.Find(cluster)
	r := Record{Saved: map[string]string{}, Wiped: map[string]string{}}
	if stored := c.Restore; stored != nil {
		saved, wiped := r.Saved, r.Wiped
		maps.Copy(saved, stored.Saved)
		maps.Copy(wiped, stored.Wiped)
		r = Record(*stored)
		r.Saved, r.Wiped = saved, wiped
	}
	return r, err
}

// Save stores the record together with the machines that miss the restore. A restore proves that the cluster has had an
// etcd, and ends any earlier approval to replace that.
func (r Record) Save(registry clusters.Registry, cluster string, stale ...record.StaleMember) error {
	_, err := registry.Update(cluster, func(c *record.Cluster) {
		c.AddStale(stale...)
		if c.Restore == nil {
			c.EtcdSince, c.Bootstrapping = time.Now().UTC(), false
		}
		c.Restore = (*record.Restore)(&r)
	})
	return err
}

// End deletes the record. It closes the job in the same write, because that would otherwise look like one that has not begun.
func End(registry clusters.Registry, cluster string) error {
	_, err := registry.Update(cluster, func(c *record.Cluster) {
		c.Restore = nil
		c.CloseJobs(func(j record.OpenJob) bool { return j.Kind == record.KindRestore })
	})
	return err
}

// Discard is End for a restore that has changed nothing.
func Discard(registry clusters.Registry, cluster string) error {
	_, err := registry.Update(cluster, (*record.Cluster).DiscardRestore)
	return err
}

// Emptied returns the control planes that were told to wipe their etcd data, or had none.
func (r Record) Emptied() (names []string) {
	for _, m := range r.Approved.Machines {
		if _, wiped := r.Wiped[m.Node]; wiped || len(m.Losses) == 0 {
			names = append(names, m.Node)
		}
	}
	return names
}

// ErrUnfinished is wrapped by the error of Refuse.
var ErrUnfinished = errors.New("an etcd restore is unfinished")

// Refuse returns an error if a restore of the cluster is unfinished, or if that cannot be read (I14).
func Refuse(registry clusters.Registry, cluster string) error {
	r, err := Load(registry, cluster)
	if err != nil || r.Run == "" {
		return err
	}
	return fmt.Errorf("%w (%s): continue it with %s, or end it with --abandon", ErrUnfinished, r.Run, advice.Restore.Of(cluster).Inline())
}
