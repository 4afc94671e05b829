package store

import (
	"encoding/json"
	"fmt"
)

// Record writes a node's new state together with its event, and with machines whose protection has
// changed. Either all of them are durable, or none. ErrFenced means that another controller may
// have the node by now. Then the caller must not do what the record announces.
func (s *Store) Record(n Node, e Event, machines ...Machine) error {
	err := s.recordWith(bucketNodes, n.Cluster, n.Name, n, e, machines...)
	if err != nil {
		return fmt.Errorf("write %s/%s to the state %s: %w", n.Cluster, n.Name, s.path, err)
	}
	return nil
}

// recordWith writes a value for a node together with an event and machines.
func (s *Store) recordWith(bucket, cluster, name string, value any, e Event, machines ...Machine) error {
	record, err := json.Marshal(value)
	if err != nil {
		return err
	}
	event, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return s.db.batch(func(tx writer) error {
		tx.fence(cluster + "/" + name)
		if err := tx.put(bucket, nodeKey(cluster, name), record); err != nil {
			return err
		}
		for _, m := range machines {
			if err := putJSON(tx, bucketMachines, []byte(m.ID), m); err != nil {
				return err
			}
		}
		return tx.append(event)
	})
}

// Node returns the record of a node, or false if there is none.
func (s *Store) Node(cluster, name string) (Node, bool, error) {
	var (
		n     Node
		found bool
	)
	err := s.db.view(func(tx reader) (err error) {
		found, err = getJSON(tx, bucketNodes, nodeKey(cluster, name), &n)
		return err
	})
	if err != nil {
		return Node{}, false, fmt.Errorf("read %s/%s from the state %s: %w", cluster, name, s.path, err)
	}
	return n, found, nil
}

// Nodes returns the records of a cluster, sorted by cluster and node. An empty name means all
// clusters.
func (s *Store) Nodes(cluster string) ([]Node, error) {
	nodes, err := listJSON[Node](s.db, bucketNodes, clusterPrefix(cluster))
	if err != nil {
		return nil, fmt.Errorf("read the nodes of the state %s: %w", s.path, err)
	}
	return nodes, nil
}

// clusterPrefix is the prefix of the keys of a cluster's nodes. It is nil for all clusters.
func clusterPrefix(cluster string) []byte {
	if cluster == "" {
		return nil
	}
	return nodeKey(cluster, "")
}
