package store

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/state/record"
)

// SchemaVersion is the version of the schema in every state. An older state is migrated when it is
// opened for writing. A newer one is refused.
const SchemaVersion = "5"

const (
	bucketMeta         = "meta"
	bucketNodes        = "nodes"         // by cluster and node
	bucketEvents       = "events"        // by number, as eight bytes in big endian
	bucketRuns         = "runs"          // by cluster, and by site if there is one: the newest run
	bucketUnknown      = "unknown"       // by what the machine reported
	bucketUpgradeRuns  = "upgrade-runs"  // by cluster: the newest upgrade
	bucketUpgradeNodes = "upgrade-nodes" // by cluster and node: its record in the newest upgrade
	bucketHolds        = "holds"         // by the ID of the machine; in schema 3 by cluster and node
	bucketMarks        = "marks"         // cursors that are safe to lose, by the ID of a machine or by another word
	bucketLeases       = "leases"        // by site and address
	bucketBoots        = "boots"         // by cluster and node: its last boot script
	bucketMachines     = "machines"      // by ID: what protects a machine under every name
	bucketPaces        = "paces"         // by model: how long its machines stay in each state
	bucketHistory      = "history"       // by cluster: its newest runs and upgrades

	bucketClusters      = "clusters"       // by ID: what is known about a cluster under every name
	bucketSuspensions   = "suspensions"    // by ID; they follow the machines of their cluster
	bucketReboots       = "reboots"        // by the ID of a machine: its automatic reboots
	bucketPending       = "pending"        // by installation: its pending config keys
	bucketInstallOrders = "install-orders" // by host, which outlasts a rename
	bucketOutlets       = "outlets"        // by driver and parameters: which machine it feeds

	// Rights only exist in etcd, and are not part of a backup.
	bucketClaims  = "claims"  // by cluster/node
	bucketLeaders = "leaders" // by site

	// bucketFiles only exists in backups. It contains the files that belong to a state.
	bucketFiles = "files"
)

// Keys of bucketMeta.
const (
	keySchema = "schema"
	// keyID is the random ID of the state.
	keyID = "id"
	// keyUnknown is the number of unknown machines.
	keyUnknown = "unknown"
	// keySequence is in etcd only. It is the number of the newest event, with the last commit.
	keySequence = "sequence"
	// keyRestoring is in etcd only. It means that a restore has not finished.
	keyRestoring = "restoring"
)

// kept is a bucket of a state, with a check for its values.
type kept struct {
	name   string
	decode func(key, value []byte) error
}

// keptBuckets returns the buckets that every state has.
func keptBuckets() []kept {
	return []kept{
		{bucketMeta, func([]byte, []byte) error { return nil }},
		{bucketNodes, decodes(func(n Node) []byte { return nodeKey(n.Cluster, n.Name) })},
		{bucketEvents, decodes(func(Event) []byte { return nil })},
		{bucketRuns, decodes(func(r Run) []byte { return runKey(r.Cluster, r.Site) })},
		{bucketUnknown, decodes(func(Unknown) []byte { return nil })},
		{bucketUpgradeRuns, decodes(func(json.RawMessage) []byte { return nil })},
		{bucketUpgradeNodes, decodes(func(u upgraded) []byte { return nodeKey(u.Cluster, u.Node) })},
		{bucketHolds, decodes(func(h Hold) []byte { return h.key() })},
		{bucketMarks, decodes(func(string) []byte { return nil })},
		{bucketLeases, decodes(func(l Lease) []byte { return l.key() })},
		{bucketBoots, decodes(func(b Boot) []byte { return nodeKey(b.Cluster, b.Node) })},
		{bucketMachines, decodes(func(m Machine) []byte { return []byte(m.ID) })},
		{bucketPaces, decodes(func(p Pace) []byte { return []byte(p.Model) })},
		{bucketHistory, decodes(func([]Past) []byte { return nil })},
		{bucketClusters, decodes(func(c record.Cluster) []byte { return []byte(c.ID) })},
		{bucketSuspensions, decodes(func(s Suspension) []byte { return []byte(s.ID) })},
		{bucketReboots, decodes(func([]time.Time) []byte { return nil })},
		{bucketPending, decodes(func([]record.PendingKey) []byte { return nil })},
		{bucketInstallOrders, decodes(func(o record.InstallOrder) []byte { return []byte(o.Host) })},
		{bucketOutlets, decodes(func(o Outlet) []byte { return []byte(o.Name) })},
	}
}

// decodes returns a check for values that are JSON of T. If a value contains its key, both must
// agree.
func decodes[T any](keyOf func(T) []byte) func(key, value []byte) error {
	return func(key, value []byte) error {
		var v T
		if err := json.Unmarshal(value, &v); err != nil {
			return err
		}
		if want := keyOf(v); want != nil && string(want) != string(key) {
			return fmt.Errorf("the value belongs to %q", want)
		}
		return nil
	}
}

func putJSON(tx writer, bucket string, key []byte, value any) error {
	raw, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return tx.put(bucket, key, raw)
}

// getJSON reads the value of a key. It returns false if there is none.
func getJSON(tx interface {
	get(bucket string, key []byte) ([]byte, error)
}, bucket string, key []byte, into any) (bool, error) {
	raw, err := tx.get(bucket, key)
	if err != nil || raw == nil {
		return false, err
	}
	return true, json.Unmarshal(raw, into)
}

// listJSON returns the values of all keys that begin with prefix.
func listJSON[T any](db database, bucket string, prefix []byte) ([]T, error) {
	list := []T{}
	err := db.view(func(tx reader) error {
		list = list[:0]
		return tx.walk(bucket, prefix, nil, func(_, raw []byte) error {
			var v T
			if err := json.Unmarshal(raw, &v); err != nil {
				return err
			}
			list = append(list, v)
			return nil
		})
	})
	return list, err
}

// nodeKey separates the names with a NUL, which they cannot contain. So the keys are sorted by
// cluster first.
func nodeKey(cluster, name string) []byte {
	return []byte(cluster + "\x00" + name)
}
