package store

import (
	"encoding/json"
	"fmt"
)

// UpgradeRun reads the cluster's newest upgrade into a value. It returns false if there is none.
func (s *Store) UpgradeRun(cluster string, into any) (found bool, err error) {
	err = s.db.view(func(tx reader) (err error) {
		found, err = getJSON(tx, bucketUpgradeRuns, []byte(cluster), into)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("read the upgrade of %s from the state %s: %w", cluster, s.path, err)
	}
	return found, nil
}

// SaveUpgradeRun writes the cluster's newest upgrade.
func (s *Store) SaveUpgradeRun(cluster string, run any) error {
	raw, err := json.Marshal(run)
	if err == nil {
		err = s.db.update(func(tx writer) error { return tx.put(bucketUpgradeRuns, []byte(cluster), raw) })
	}
	if err != nil {
		return fmt.Errorf("write the upgrade of %s to the state %s: %w", cluster, s.path, err)
	}
	return nil
}

// UpgradeRecords calls visit with the upgrade record of each node in a cluster as JSON, in the
// order of cluster and node. An empty name means all clusters. The JSON is only valid during the
// call, and visit must not use the store.
func (s *Store) UpgradeRecords(cluster string, visit func(record []byte) error) error {
	err := s.db.view(func(tx reader) error {
		return tx.walk(bucketUpgradeNodes, clusterPrefix(cluster), nil, func(_, raw []byte) error { return visit(raw) })
	})
	if err != nil {
		return fmt.Errorf("read the upgraded nodes of the state %s: %w", s.path, err)
	}
	return nil
}

// Tell writes an event about a node or a whole cluster, without changing a record. ErrFenced is as
// with Record.
func (s *Store) Tell(e Event) error {
	event, err := json.Marshal(e)
	if err == nil {
		err = s.db.batch(func(tx writer) error {
			if e.needsClaim() {
				tx.fence(e.Cluster + "/" + e.Node)
			}
			return tx.append(event)
		})
	}
	if err != nil {
		return fmt.Errorf("write an event of %s to the state %s: %w", e.Cluster, s.path, err)
	}
	return nil
}

// needsClaim is false for the health of a node, because that can fail while another controller has claimed it.
func (e Event) needsClaim() bool { return e.Node != "" && e.Health == "" }

// SetTalosVersion stores the version that a node runs after an upgrade. The upgrade's own record cannot keep it, because
// the next rollout of any kind replaces that. It does nothing for a node without a record.
func (s *Store) SetTalosVersion(cluster, node, version string) error {
	err := s.db.update(func(tx writer) error {
		var n Node
		if found, err := getJSON(tx, bucketNodes, nodeKey(cluster, node), &n); err != nil || !found {
			return err
		}
		tx.fence(cluster + "/" + node)
		n.TalosVersion = version
		return putJSON(tx, bucketNodes, nodeKey(cluster, node), n)
	})
	if err != nil {
		return fmt.Errorf("write the version of %s/%s to the state %s: %w", cluster, node, s.path, err)
	}
	return nil
}

// RecordUpgrade writes the upgrade record of a node together with its event. Either both are
// durable, or neither. It returns ErrFenced like Record.
func (s *Store) RecordUpgrade(cluster, node string, record any, e Event) error {
	if err := s.recordWith(bucketUpgradeNodes, cluster, node, record, e); err != nil {
		return fmt.Errorf("write the upgrade of %s/%s to the state %s: %w", cluster, node, s.path, err)
	}
	return nil
}

// SaveUpgradeRecord is RecordUpgrade without an event.
func (s *Store) SaveUpgradeRecord(cluster, node string, record any) error {
	err := s.db.update(func(tx writer) error {
		tx.fence(cluster + "/" + node)
		return putJSON(tx, bucketUpgradeNodes, nodeKey(cluster, node), record)
	})
	if err != nil {
		return fmt.Errorf("write the upgrade of %s/%s to the state %s: %w", cluster, node, s.path, err)
	}
	return nil
}
