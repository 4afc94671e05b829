package store

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/state/record"
)

// ID identifies the state. A backup keeps it. It is empty without a state, and for an older schema that is only read.
func (s *Store) ID() (id string, err error) {
	err = s.db.view(func(tx reader) error {
		raw, err := tx.get(bucketMeta, []byte(keyID))
		id = string(raw)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("read the ID of the state %s: %w", s.path, err)
	}
	return id, nil
}

// Clusters returns the records of all clusters, sorted by ID.
func (s *Store) Clusters() ([]record.Cluster, error) {
	all, err := listJSON[record.Cluster](s.db, bucketClusters, nil)
	if err != nil {
		return nil, fmt.Errorf("read the clusters of the state %s: %w", s.path, err)
	}
	return all, nil
}

// UpdateCluster changes a record in one transaction, and creates it if there is none. change may run several times.
func (s *Store) UpdateCluster(id string, change func(*record.Cluster)) (c record.Cluster, err error) {
	err = s.db.update(func(tx writer) (err error) {
		c, err = updateCluster(tx, id, change)
		return err
	})
	if err != nil {
		return c, fmt.Errorf("write the record of the cluster %s to the state %s: %w", id, s.path, err)
	}
	return c, nil
}

func updateCluster(tx writer, id string, change func(*record.Cluster)) (record.Cluster, error) {
	c := record.Cluster{ID: id}
	if _, err := getJSON(tx, bucketClusters, []byte(id), &c); err != nil {
		return c, err
	}
	change(&c)
	return c, putJSON(tx, bucketClusters, []byte(id), c)
}

// RenameCluster changes the name in a record, and moves the runs, the rollout and the history that are stored under that name. No other
// record may have the new one. The record changes last, so another call completes an interrupted one.
func (s *Store) RenameCluster(id, from, to string) error {
	runs, err := s.Runs()
	if err = cmp.Or(err, s.moveUpgradeRecords(from, to)); err == nil {
		err = s.db.update(func(tx writer) error {
			renamed := false
			_, err := updateCluster(tx, id, func(c *record.Cluster) {
				if renamed = c.Name == from; renamed {
					c.Rename(to)
				}
			})
			if err != nil || !renamed { // another controller was faster
				return err
			}
			if err := moveValue(tx, bucketUpgradeRuns, []byte(from), []byte(to), to); err != nil {
				return err
			}
			return errors.Join(moveRuns(tx, runs, from, to), moveHistory(tx, from, to))
		})
	}
	if err != nil {
		return fmt.Errorf("rename the cluster %s to %s in the state %s: %w", from, to, s.path, err)
	}
	return nil
}

func (s *Store) moveUpgradeRecords(from, to string) error {
	var nodes []string
	err := s.db.view(func(tx reader) error {
		nodes = nil
		return tx.walk(bucketUpgradeNodes, clusterPrefix(from), nil, func(key, _ []byte) error {
			nodes = append(nodes, string(bytes.TrimPrefix(key, clusterPrefix(from))))
			return nil
		})
	})
	for some := range slices.Chunk(nodes, max(s.db.capacity()/2, 1)) {
		if err != nil {
			break
		}
		err = s.db.update(func(tx writer) error {
			for _, node := range some {
				if err := moveValue(tx, bucketUpgradeNodes, nodeKey(from, node), nodeKey(to, node), to); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return err
}

// moveValue gives a JSON object another key, and another value of its field "cluster".
func moveValue(tx writer, bucket string, from, to []byte, cluster string) error {
	var fields map[string]json.RawMessage
	found, err := getJSON(tx, bucket, from, &fields)
	if err != nil || !found {
		return err
	}
	if fields["cluster"], err = json.Marshal(cluster); err != nil {
		return err
	}
	if err := putJSON(tx, bucket, to, fields); err != nil {
		return err
	}
	return tx.del(bucket, from)
}

// moveRuns leaves the names of a run's nodes, by which it finds their machines. It replaces no unfinished run: that is one of a
// cluster without a record.
func moveRuns(tx writer, all []Run, from, to string) error {
	for _, r := range all {
		taken := slices.ContainsFunc(all, func(other Run) bool { return other.Cluster == to && other.Site == r.Site && other.Finished.IsZero() })
		if r.Cluster == from && !taken {
			if err := moveValue(tx, bucketRuns, runKey(from, r.Site), runKey(to, r.Site), to); err != nil {
				return err
			}
		}
	}
	return nil
}

func moveHistory(tx writer, from, to string) error {
	var moved, all []Past
	if found, err := getJSON(tx, bucketHistory, []byte(from), &moved); err != nil || !found {
		return err
	}
	if _, err := getJSON(tx, bucketHistory, []byte(to), &all); err != nil {
		return err
	}
	for _, p := range moved {
		p.Cluster = to
		all = append(all, p)
	}
	if err := putHistory(tx, to, all); err != nil {
		return err
	}
	return tx.del(bucketHistory, []byte(from))
}
