package store

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// The causes of a suspension.
const (
	SuspendedByRequest   = "suspend"   // provision suspend
	SuspendedByStop      = "stop"      // provision stop
	SuspendedByAbandon   = "abandon"   // a rollout was abandoned
	SuspendedByFailure   = "failure"   // a node failed in a rollout, or undid a config
	SuspendedByDowngrade = "downgrade" // a person took nodes back to an older version
	SuspendedByRestore   = "restore"   // the state is from a backup
)

// Suspension forbids automatic work on a cluster (I19). A cluster may have several, and each ends by itself.
type Suspension struct {
	ID string `json:"id"`
	// Cluster is the last name of the cluster. It is empty after a restore, until an inventory says which clusters exist.
	Cluster string `json:"cluster"`
	// ClusterID is that of the cluster's record, which the suspension follows. If it is empty, the name counts.
	ClusterID string    `json:"clusterID,omitempty"`
	Cause     string    `json:"cause"`
	Reason    string    `json:"reason,omitempty"`
	By        string    `json:"by,omitempty"`
	Since     time.Time `json:"since"`
	// Kind names the kind of rollout whose target was stopped. If it is empty, no commit ends the suspension.
	Kind string `json:"kind,omitempty"`
	// Committed is the time of the commit that the targets are from. It is zero for a folder.
	Committed time.Time `json:"committed,omitzero"`
	// Machines are those of the cluster, by ID. The suspension follows them (I11).
	Machines map[string]StoppedTarget `json:"machines,omitempty"`
}

// StoppedTarget is what a machine was to get. It is empty for a machine that the stopped rollout did not concern.
type StoppedTarget struct {
	// Digest identifies the target. Basis identifies the other inputs of Digest, such as the name in a machine config.
	Digest string `json:"digest,omitempty"`
	Basis  string `json:"basis,omitempty"`
	// Values are the versions, or the fingerprints of the config values, that were stopped, separated by spaces.
	Values string `json:"values,omitempty"`
}

// decodedSuspension is a suspension together with its stored form. It is never changed.
type decodedSuspension struct {
	raw []byte
	Suspension
}

// Suspensions returns all suspensions, the oldest first. It always reads the state, but decodes only what has changed.
func (s *Store) Suspensions() ([]Suspension, error) {
	var known, read []decodedSuspension
	if last := s.suspensions.Load(); last != nil {
		known = *last
	}
	err := s.db.view(func(tx reader) error {
		read = nil
		return tx.walk(bucketSuspensions, nil, nil, func(_, raw []byte) error {
			if i := len(read); i < len(known) && bytes.Equal(known[i].raw, raw) {
				read = append(read, known[i])
				return nil
			}
			read = append(read, decodedSuspension{raw: bytes.Clone(raw)})
			return json.Unmarshal(raw, &read[len(read)-1].Suspension)
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the suspensions of the state %s: %w", s.path, err)
	}
	s.suspensions.Store(&read)
	all := slices.Grow([]Suspension(nil), len(read))
	for _, one := range read {
		one.Machines = maps.Clone(one.Machines)
		all = append(all, one.Suspension)
	}
	slices.SortStableFunc(all, func(a, b Suspension) int { return a.Since.Compare(b.Since) })
	return all, nil
}

// ReplaceSuspension removes old and writes others in one transaction. old may be nil. If old has changed or ended since it
// was read, nothing is written, and replaced is false.
func (s *Store) ReplaceSuspension(old *Suspension, others ...Suspension) (replaced bool, err error) {
	err = s.db.update(func(tx writer) (err error) {
		if replaced, err = removeSuspension(tx, old); err != nil || !replaced {
			return err
		}
		for _, other := range others {
			if err := putJSON(tx, bucketSuspensions, []byte(other.ID), other); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("write a suspension to the state %s: %w", s.path, err)
	}
	return replaced, nil
}

func removeSuspension(tx writer, old *Suspension) (bool, error) {
	if old == nil {
		return true, nil
	}
	key := []byte(old.ID)
	var stored Suspension // a newer program may have added fields
	if found, err := getJSON(tx, bucketSuspensions, key, &stored); err != nil || !found {
		return false, err
	}
	is, err := json.Marshal(stored)
	if err != nil {
		return false, err
	}
	was, err := json.Marshal(old)
	if err != nil || !bytes.Equal(is, was) {
		return false, err
	}
	return true, tx.del(bucketSuspensions, key)
}

// Reboots returns when a daemon has rebooted a machine by itself after a time, the oldest first.
func (s *Store) Reboots(machine string, after time.Time) (times []time.Time, err error) {
	err = s.db.view(func(tx reader) (err error) {
		times, err = rebootsAfter(tx.get, machine, after)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the reboots of a machine from the state %s: %w", s.path, err)
	}
	return times, nil
}

// NoteReboot adds a reboot to those of a machine, and forgets those that are older than keep.
func (s *Store) NoteReboot(machine string, at time.Time, keep time.Duration) error {
	err := s.db.update(func(tx writer) error {
		times, err := rebootsAfter(tx.get, machine, at.Add(-keep))
		if err != nil {
			return err
		}
		return putJSON(tx, bucketReboots, []byte(machine), append(times, at.UTC()))
	})
	if err != nil {
		return fmt.Errorf("write a reboot of a machine to the state %s: %w", s.path, err)
	}
	return nil
}

func rebootsAfter(get func(bucket string, key []byte) ([]byte, error), machine string, after time.Time) (times []time.Time, err error) {
	raw, err := get(bucketReboots, []byte(machine))
	if err == nil && raw != nil {
		err = json.Unmarshal(raw, &times)
	}
	return slices.DeleteFunc(times, func(t time.Time) bool { return !t.After(after) }), err
}
