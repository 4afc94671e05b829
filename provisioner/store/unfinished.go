package store

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
)

// Work is something that was begun and has not ended. Its JSON is stable.
type Work struct {
	// Kind is run, upgrade or removal.
	Kind    string `json:"kind"`
	Cluster string `json:"cluster"`
	// ID is empty for a removal.
	ID string `json:"run,omitempty"`
	// Wipes are the nodes that it was allowed to wipe.
	Wipes []string `json:"wipes,omitempty"`
}

// Unfinished returns the runs, upgrades and removals that have not ended.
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
// that had not come up may have been installed since.
func suspendWork(tx *bbolt.Tx) error {
	marks, err := clearMarks(tx)
	if err != nil {
		return err
	}
	all := Suspension{ID: SuspendedByRestore, Cause: SuspendedByRestore, Since: time.Now().UTC()}
	raw, err := encodeMark(all)
	if err == nil {
		err = marks.Put([]byte(suspensionMark+all.ID), raw)
	}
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
		n.MayBeInUse = true
		return !n.SeenInMaintenance && (n.Attempts > 0 || n.Step != "")
	})
}

// rewrite stores the records of a bucket again for which change returns true.
func rewrite[T any](bucket *bbolt.Bucket, change func(*T) bool) error {
	changed := map[string][]byte{}
	err := bucket.ForEach(func(key, raw []byte) (err error) {
		var record T
		if err = json.Unmarshal(raw, &record); err == nil && change(&record) {
			changed[string(key)], err = json.Marshal(record)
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

// clearMarks keeps only the reboots of the machines, which still count against their budget (I7).
func clearMarks(tx *bbolt.Tx) (*bbolt.Bucket, error) {
	marks, err := tx.CreateBucketIfNotExists([]byte(bucketMarks))
	if err != nil {
		return nil, err
	}
	var names []string
	err = marks.ForEach(func(name, _ []byte) error {
		names = append(names, string(name))
		return nil
	})
	for _, name := range names {
		if err == nil && !strings.HasPrefix(name, rebootsMark) {
			err = marks.Delete([]byte(name))
		}
	}
	return marks, err
}
