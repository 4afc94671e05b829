package store

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"go.etcd.io/bbolt"
)

// migration changes a state file from one schema to the next in one transaction.
type migration struct {
	from, to string
	apply    func(*bbolt.Tx) error
}

func migrations() []migration {
	return []migration{
		{"1", "2", migrate1},
		{"2", "3", migrate2},
		{"3", "4", migrate3},
		{"4", "5", migrate4},
	}
}

// schemaOneBuckets are the buckets that every state with schema 1 has. The others were created when
// they were first needed.
func schemaOneBuckets() []string {
	return []string{bucketMeta, bucketNodes, bucketEvents, bucketRuns}
}

// migrate2 adds the boots of the nodes.
func migrate2(tx *bbolt.Tx) error {
	_, err := tx.CreateBucketIfNotExists([]byte(bucketBoots))
	return err
}

// migrate3 gives every machine a record of its own, beside that of its node, and makes room for
// paces and histories.
func migrate3(tx *bbolt.Tx) error {
	machines, err := tx.CreateBucketIfNotExists([]byte(bucketMachines))
	if err != nil {
		return err
	}
	for _, name := range []string{bucketPaces, bucketHistory} {
		if _, err := tx.CreateBucketIfNotExists([]byte(name)); err != nil {
			return err
		}
	}
	return tx.Bucket([]byte(bucketNodes)).ForEach(func(_, record []byte) error {
		key, value := migratedMachine(record)
		if key == nil {
			return nil
		}
		return machines.Put(key, value)
	})
}

// migrate4 turns the facts in marks into typed records, and gives the state an ID.
func migrate4(tx *bbolt.Tx) error {
	if err := addBuckets(tx); err != nil {
		return err
	}
	converted, err := convertMarks(boltTx{tx})
	if err != nil {
		return err
	}
	converted.set(bucketMeta, keyID, []byte(rand.Text()))
	for name, values := range converted {
		for key, value := range values {
			if bucket := tx.Bucket([]byte(name)); value == nil {
				err = errors.Join(err, bucket.Delete([]byte(key)))
			} else {
				err = errors.Join(err, bucket.Put([]byte(key), value))
			}
		}
	}
	return err
}

func addBuckets(tx *bbolt.Tx) error {
	for _, b := range keptBuckets() {
		if _, err := tx.CreateBucketIfNotExists([]byte(b.name)); err != nil {
			return err
		}
	}
	return nil
}

// migrate1 creates all buckets, and adds a key for the number of unknown machines.
func migrate1(tx *bbolt.Tx) error {
	if err := addBuckets(tx); err != nil {
		return err
	}
	count := tx.Bucket([]byte(bucketUnknown)).Stats().KeyN
	return tx.Bucket([]byte(bucketMeta)).Put([]byte(keyUnknown), []byte(strconv.Itoa(count)))
}

func createBuckets(tx *bbolt.Tx) error {
	if err := migrate1(tx); err != nil {
		return err
	}
	meta := tx.Bucket([]byte(bucketMeta))
	return errors.Join(meta.Put([]byte(keyID), []byte(rand.Text())), meta.Put([]byte(keySchema), []byte(SchemaVersion)))
}

// prepare migrates an opened state to the current schema.
func (b *boltDB) prepare() error {
	version, err := b.schema()
	if err != nil || version == SchemaVersion {
		return err
	}
	if err := b.copyAside(version); err != nil {
		return fmt.Errorf("back up the state %s before migrating it from schema %s: %w; free up space in its directory: nothing was changed", b.path, version, err)
	}
	if err := guard(func() error { return b.db.Update(migrateFrom(version)) }); err != nil {
		return fmt.Errorf("migrate the state %s from schema %s to %s: %w; it is unchanged: use the version that wrote it, or report this", b.path, version, SchemaVersion, err)
	}
	return nil
}

func migrateFrom(version string) func(*bbolt.Tx) error {
	return func(tx *bbolt.Tx) error {
		for _, m := range migrations() {
			if m.from != version {
				continue
			}
			if err := m.apply(tx); err != nil {
				return err
			}
			version = m.to
		}
		return tx.Bucket([]byte(bucketMeta)).Put([]byte(keySchema), []byte(version))
	}
}

// schema returns the version of a state that this program can read. It refuses all others.
func (b *boltDB) schema() (version string, err error) {
	err = guard(func() error {
		return b.db.View(func(tx *bbolt.Tx) error {
			version, err = schemaOf(tx, b.path)
			return err
		})
	})
	return version, err
}

func schemaOf(tx *bbolt.Tx, path string) (string, error) {
	meta := tx.Bucket([]byte(bucketMeta))
	if meta == nil {
		return "", fmt.Errorf("%s is a database, but not a provision state: choose another location with --state", path)
	}
	version := string(meta.Get([]byte(keySchema)))
	older := slices.ContainsFunc(migrations(), func(m migration) bool { return m.from == version })
	if version != SchemaVersion && !older {
		return "", fmt.Errorf("state %s has schema %q and this version of provision writes %q: use the version that wrote it, or move the file aside", path, version, SchemaVersion)
	}
	needed := schemaOneBuckets()
	if !older {
		needed = needed[:0]
		for _, b := range keptBuckets() {
			if b.name != bucketOutlets { // the first write creates it
				needed = append(needed, b.name)
			}
		}
	}
	for _, name := range needed {
		if tx.Bucket([]byte(name)) == nil {
			return "", fmt.Errorf("state %s has no bucket %q: %w, or not a provision state; restore a backup, or choose another location with --state", path, name, ErrDamaged)
		}
	}
	return version, nil
}

// copyAside keeps a copy of the state for the older program. An existing copy is not replaced,
// because it may be from another time.
func (b *boltDB) copyAside(version string) error {
	const most = 100
	fresh := b.path + ".copying"
	defer func() { _ = os.Remove(fresh) }()
	err := guard(func() error {
		return b.db.View(func(tx *bbolt.Tx) error { return tx.CopyFile(fresh, 0o600) })
	})
	if err != nil {
		return err
	}
	if err := syncFile(fresh); err != nil {
		return err
	}
	aside := b.path + ".schema-" + version
	for i := 2; i < most; i++ {
		if err = publish(fresh, aside); !errors.Is(err, os.ErrExist) {
			return err
		}
		aside = fmt.Sprintf("%s.schema-%s.%d", b.path, version, i)
	}
	return err
}

func syncFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
