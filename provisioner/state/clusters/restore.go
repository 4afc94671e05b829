package clusters

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// While a cluster's record has an unfinished etcd restore, nothing else may bootstrap, change or back up the cluster.

// Restore is stored before each step that it describes (I8).
type Restore record.Restore

// LoadRestore returns the unfinished restore of a cluster. Its Run is empty if there is none.
func LoadRestore(registry Registry, cluster string) (Restore, error) {
	c, err := registry.Find(cluster)
	r := Restore{Saved: map[string]string{}, Wiped: map[string]string{}}
	if stored := c.Restore; stored != nil {
		saved, wiped := r.Saved, r.Wiped
		maps.Copy(saved, stored.Saved)
		maps.Copy(wiped, stored.Wiped)
		r = Restore(*stored)
		r.Saved, r.Wiped = saved, wiped
	}
	return r, err
}

// Save stores the record together with the machines that miss the restore. A restore proves that the cluster has had an
// etcd, and ends any earlier approval to replace that.
func (r Restore) Save(registry Registry, cluster string, stale ...record.StaleMember) error {
	_, err := registry.Update(cluster, func(c *record.Cluster) {
		c.AddStale(stale...)
		if c.Restore == nil {
			c.EtcdSince, c.Bootstrapping = time.Now().UTC(), false
		}
		c.Restore = (*record.Restore)(&r)
	})
	return err
}

// EndRestore deletes the record. It closes the job in the same write, because that would otherwise look like one that has not begun.
func EndRestore(registry Registry, cluster string) error {
	_, err := registry.Update(cluster, func(c *record.Cluster) {
		c.Restore = nil
		c.CloseJobs(func(j record.OpenJob) bool { return j.Kind == record.KindRestore })
	})
	return err
}

// DiscardRestore is EndRestore for a restore that has changed nothing.
func DiscardRestore(registry Registry, cluster string) error {
	_, err := registry.Update(cluster, (*record.Cluster).DiscardRestore)
	return err
}

// Emptied returns the control planes that were told to wipe their etcd data, or had none.
func (r Restore) Emptied() (names []string) {
	for _, m := range r.Approved.Machines {
		if _, wiped := r.Wiped[m.Node]; wiped || len(m.Losses) == 0 {
			names = append(names, m.Node)
		}
	}
	return names
}

// ErrRestoreUnfinished is wrapped by the error of RefuseDuringRestore.
var ErrRestoreUnfinished = errors.New("an etcd restore is unfinished")

// RefuseDuringRestore returns an error if a restore of the cluster is unfinished, or if that cannot be read (I14).
func RefuseDuringRestore(registry Registry, cluster string) error {
	r, err := LoadRestore(registry, cluster)
	if err != nil || r.Run == "" {
		return err
	}
	return fmt.Errorf("%w (%s): continue it with %s, or end it with --abandon", ErrRestoreUnfinished, r.Run, advice.Restore.Of(cluster).Inline())
}
