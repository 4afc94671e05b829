package store

import (
	"encoding/json"
	"fmt"
)

// Forget removes what is kept of a node, and writes what is known of its machine from here
// on, together with the event that tells of it: all are durable, or none. A machine without an ID is not written.
func (s *Store) Forget(cluster, node string, e Event, m Machine) error {
	event, err := json.Marshal(e)
	if err != nil {
		return err
	}
	err = s.db.update(func(tx writer) error {
		tx.fence(cluster + "/" + node)
		for _, bucket := range renamed() {
			if err := tx.del(bucket, nodeKey(cluster, node)); err != nil {
				return err
			}
		}
		if m.ID == "" {
			return tx.append(event)
		}
		if err := putJSON(tx, bucketMachines, []byte(m.ID), m); err != nil {
			return err
		}
		return tx.append(event)
	})
	if err != nil {
		return fmt.Errorf("forget %s/%s in the state %s: %w", cluster, node, s.path, err)
	}
	return nil
}
