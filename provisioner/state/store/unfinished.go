package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/talos-provision/provision/provisioner/state/record"
)

// Work is something that was begun and has not ended. Its JSON is stable.
type Work struct {
	// Kind is run, upgrade, removal or restore.
	Kind    string `json:"kind"`
	Cluster string `json:"cluster"`
	// ID is empty for a removal.
	ID string `json:"run,omitempty"`
	// Wipes are the nodes that it was allowed to wipe.
	Wipes []string `json:"wipes,omitempty"`
}

// Unfinished returns the runs, upgrades, removals and etcd restores that have not ended.
func (s *Store) Unfinished() ([]Work, error) {
	all, err := s.unfinishedRuns()
	if err != nil {
		return nil, err
	}
	upgrades, err := listJSON[struct {
		Cluster  string    `json:"cluster"`
		ID       string    `json:"run"`
		Finished time.Time `json:"finished"`
	}](s.db, bucketUpgradeRuns, nil)
	if err != nil {
		return nil, fmt.Errorf("read the upgrades of the state %s: %w", s.path, err)
	}
	for _, u := range upgrades {
		if u.Finished.IsZero() {
			all = append(all, Work{Kind: "upgrade", Cluster: u.Cluster, ID: u.ID})
		}
	}
	clusters, err := s.Clusters()
	if err != nil {
		return nil, err
	}
	for _, c := range clusters {
		if c.Restore != nil {
			all = append(all, Work{Kind: "restore", Cluster: c.Name, ID: c.Restore.Run, Wipes: slices.Sorted(maps.Keys(c.Restore.Wiped))})
		}
	}
	holds, err := s.Holds()
	if err != nil {
		return nil, err
	}
	machines, err := s.Machines()
	for _, h := range holds {
		if h.Removed && !slices.ContainsFunc(machines, func(m Machine) bool { return m.ID == h.MachineID() && !m.Removed.IsZero() }) {
			all = append(all, Work{Kind: "removal", Cluster: h.Cluster, Wipes: []string{h.Node}})
		}
	}
	return all, err
}

func (s *Store) unfinishedRuns() ([]Work, error) {
	runs, err := s.Runs()
	if err != nil {
		return nil, err
	}
	nodes, err := s.Nodes("")
	all := []Work{}
	for _, r := range runs {
		if !r.Finished.IsZero() {
			continue
		}
		w := Work{Kind: "run", Cluster: r.Cluster, ID: r.ID}
		for _, n := range nodes {
			if n.Run == r.ID && n.Cluster == r.Cluster && n.Reinstall {
				w.Wipes = append(w.Wipes, n.Name)
			}
		}
		all = append(all, w)
	}
	return all, err
}

// suspendWork leaves everything that a backup was in the middle of to a person, and suspends every cluster,
// because the backup lacks the later stops and holds (I19). A daemon looks for
// nodes to install as it does at its first start, because the marks would make old changes look new. A machine
// that had not come up may have been installed since, and a data disk that was to be wiped may have been filled (I15).
func suspendWork(tx *bbolt.Tx) error {
	if err := tx.DeleteBucket([]byte(bucketMarks)); err != nil {
		return err
	}
	// The backup lacks what has disproved an outlet since.
	if err := errors.Join(addBuckets(tx), tx.DeleteBucket([]byte(bucketOutlets))); err != nil {
		return err
	}
	all := Suspension{ID: SuspendedByRestore, Cause: SuspendedByRestore, Since: time.Now().UTC()}
	err := errors.Join(addBuckets(tx), putJSON(boltTx{tx}, bucketSuspensions, []byte(all.ID), all), rewrite(tx.Bucket([]byte(bucketClusters)), revokeOrders))
	if err != nil {
		return err
	}
	err = rewrite(tx.Bucket([]byte(bucketRuns)), func(r *Run) bool {
		r.Stopped = true
		return r.Finished.IsZero()
	})
	if err != nil {
		return err
	}
	return rewrite(tx.Bucket([]byte(bucketNodes)), func(n *Node) bool {
		unseen, wipes := !n.SeenInMaintenance && (n.Attempts > 0 || n.Step != ""), n.DataWipe != nil
		n.MayBeInUse, n.DataWipe = n.MayBeInUse || unseen, nil
		return unseen || wipes
	})
}

// rewrite stores the records of a bucket again for which change returns true.
func rewrite[T any](bucket *bbolt.Bucket, change func(*T) bool) error {
	changed := map[string][]byte{}
	err := bucket.ForEach(func(key, raw []byte) (err error) {
		var value T
		if err = json.Unmarshal(raw, &value); err == nil && change(&value) {
			changed[string(key)], err = json.Marshal(value)
		}
		return err
	})
	for _, key := range slices.Sorted(maps.Keys(changed)) {
		if err == nil {
			err = bucket.Put([]byte(key), changed[key])
		}
	}
	return err
}

// revokeOrders keeps every fact of a cluster, but not what would let a job go on as if no time had passed (I15). The rollouts
// stay unfinished, and a restore needs its flag again if etcd has a quorum by now.
func revokeOrders(c *record.Cluster) bool {
	c.Requested, c.Started, c.Revert = nil, nil, nil
	if c.Restore != nil {
		c.Restore.Approved.Accepted = nil
	}
	c.CloseJobs(record.OpenJob.IsRollout)
	for i := range c.Open { // they may have ended since the backup
		c.Open[i].Overtaken = true
	}
	return true
}
