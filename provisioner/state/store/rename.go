package store

import (
	"encoding/json"
	"fmt"
)

// renamed returns the buckets with one value for each node, which contains the node's name.
func renamed() []string { return []string{bucketNodes, bucketBoots, bucketUpgradeNodes} }

// Rename moves the records of a node to another name. If there are records with the new name, the
// old ones are deleted instead. Use it for a machine that has another name in the inventory.
func (s *Store) Rename(fromCluster, fromNode, cluster, node string) error {
	from, to := nodeKey(fromCluster, fromNode), nodeKey(cluster, node)
	err := s.db.update(func(tx writer) error {
		tx.fence(fromCluster + "/" + fromNode)
		for _, bucket := range renamed() {
			value, err := tx.get(bucket, from)
			if err != nil {
				return err
			}
			taken, err := tx.get(bucket, to)
			if err != nil {
				return err
			}
			if value != nil && taken == nil {
				if value, err = named(value, cluster, node); err != nil {
					return err
				}
				if err := tx.put(bucket, to, value); err != nil {
					return err
				}
			}
			if err := tx.del(bucket, from); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("rename %s/%s to %s/%s in the state %s: %w", fromCluster, fromNode, cluster, node, s.path, err)
	}
	return nil
}

// named returns a value with another cluster and node.
func named(value []byte, cluster, node string) ([]byte, error) {
	fields := map[string]json.RawMessage{}
	if err := json.Unmarshal(value, &fields); err != nil {
		return nil, err
	}
	for field, name := range map[string]string{"cluster": cluster, "node": node} {
		raw, err := json.Marshal(name)
		if err != nil {
			return nil, err
		}
		fields[field] = raw
	}
	return json.Marshal(fields)
}
