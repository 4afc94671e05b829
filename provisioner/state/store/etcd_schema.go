package store

import (
	"cmp"
	"crypto/rand"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// olderSchemas can be migrated. 2 had no boots of nodes, 3 had no machines, and 4 had no clusters. In etcd, a bucket exists if
// it has a key.
var olderSchemas = []string{"2", "3", "4"}

// raiseSchema adds the new records. Then it writes the new schema, which keeps older programs off, because their backups would
// not contain these records. Only then does it delete what the records replace. Two controllers may do this at the same time,
// and one may die in between.
func (d *etcdDB) raiseSchema(from string) error {
	if d.o.ReadOnly {
		return nil
	}
	key := d.key(bucketMeta, []byte(keySchema))
	unchanged := clientv3.Compare(clientv3.Value(key), "=", from)
	obsolete, err := d.addRecords(from, unchanged)
	raised := false
	if err == nil {
		raised, err = d.transact([]clientv3.Cmp{unchanged}, clientv3.OpPut(key, SchemaVersion), clientv3.OpPut(d.key(bucketMeta, []byte(keyID)), rand.Text()))
	}
	if err != nil {
		return fmt.Errorf("migrate the state %s from schema %s to %s: %w; the existing data is unchanged: retry", d.at, from, SchemaVersion, err)
	}
	if !raised {
		return nil
	}
	if err := d.transactAll(nil, obsolete); err != nil {
		return fmt.Errorf("clean up the state %s after its migration to schema %s: %w; it is complete: retry", d.at, SchemaVersion, err)
	}
	return nil
}

// addRecords writes while a condition holds. It returns the deletions that must follow the new schema.
func (d *etcdDB) addRecords(from string, condition clientv3.Cmp) (obsolete []clientv3.Op, err error) {
	conditions := []clientv3.Cmp{condition}
	var ops []clientv3.Op
	if from != "4" {
		err = (&etcdReader{d: d}).walk(bucketNodes, nil, nil, func(_, node []byte) error {
			if key, value := migratedMachine(node); key != nil {
				ops = append(ops, clientv3.OpPut(d.key(bucketMachines, key), string(value)))
			}
			return nil
		})
	}
	if err = cmp.Or(err, d.transactAll(conditions, ops)); err != nil {
		return nil, err
	}
	converted, err := convertMarks(&etcdReader{d: d})
	if err != nil {
		return nil, err
	}
	ops = nil
	for _, bucket := range []string{bucketClusters, bucketSuspensions, bucketReboots, bucketPending, bucketInstallOrders} {
		// An older program may have gone on after an interrupted attempt, whose records are outdated then.
		err = (&etcdReader{d: d}).walk(bucket, nil, nil, func(key, _ []byte) error {
			if converted[bucket][string(key)] == nil {
				ops = append(ops, clientv3.OpDelete(d.key(bucket, key)))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	for bucket, values := range converted {
		for key, value := range values {
			if value == nil {
				obsolete = append(obsolete, clientv3.OpDelete(d.key(bucket, []byte(key))))
			} else {
				ops = append(ops, clientv3.OpPut(d.key(bucket, []byte(key)), string(value)))
			}
		}
	}
	return obsolete, d.transactAll(conditions, ops)
}

// transactAll uses as many transactions as the operations need.
func (d *etcdDB) transactAll(conditions []clientv3.Cmp, ops []clientv3.Op) error {
	for len(ops) > 0 {
		count, size := 1, len(ops[0].ValueBytes())
		for count < min(len(ops), etcdCapacity) && size+len(ops[count].ValueBytes()) <= transactionBytes {
			count, size = count+1, size+len(ops[count].ValueBytes())
		}
		if _, err := d.transact(conditions, ops[:count]...); err != nil {
			return err
		}
		ops = ops[count:]
	}
	return nil
}
