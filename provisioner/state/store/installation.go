package store

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/talos-provision/provision/provisioner/state/record"
)

// PendingKeys returns the pending config keys of each installation.
func (s *Store) PendingKeys() (map[string][]record.PendingKey, error) {
	all := map[string][]record.PendingKey{}
	err := s.db.view(func(tx reader) error {
		clear(all)
		return tx.walk(bucketPending, nil, nil, func(installation, raw []byte) error {
			var keys []record.PendingKey
			err := json.Unmarshal(raw, &keys)
			all[string(installation)] = keys
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the pending config keys of the state %s: %w", s.path, err)
	}
	return all, nil
}

// SavePendingKeys replaces the keys of some installations. Many installations need several transactions.
func (s *Store) SavePendingKeys(changed map[string][]record.PendingKey) error {
	for some := range slices.Chunk(slices.Sorted(maps.Keys(changed)), s.db.capacity()) {
		err := s.db.batch(func(tx writer) (err error) {
			for _, installation := range some {
				if keys := changed[installation]; len(keys) > 0 {
					err = putJSON(tx, bucketPending, []byte(installation), keys)
				} else {
					err = tx.del(bucketPending, []byte(installation))
				}
				if err != nil {
					break
				}
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("write pending config keys to the state %s: %w", s.path, err)
		}
	}
	return nil
}

// InstallOrders returns the last order of each host.
func (s *Store) InstallOrders() ([]record.InstallOrder, error) {
	orders, err := listJSON[record.InstallOrder](s.db, bucketInstallOrders, nil)
	if err != nil {
		return nil, fmt.Errorf("read the install orders of the state %s: %w", s.path, err)
	}
	return orders, nil
}

// SaveInstallOrder replaces the order of a host.
func (s *Store) SaveInstallOrder(o record.InstallOrder) error {
	if err := s.db.batch(func(tx writer) error { return putJSON(tx, bucketInstallOrders, []byte(o.Host), o) }); err != nil {
		return fmt.Errorf("write the install order of %s to the state %s: %w", o.Host, s.path, err)
	}
	return nil
}
