package store

import (
	"bytes"
	"maps"
	"slices"
)

// changes are values by bucket and key. nil deletes a key.
type changes map[string]map[string][]byte

func (c changes) set(bucket, key string, value []byte) {
	if c[bucket] == nil {
		c[bucket] = map[string][]byte{}
	}
	c[bucket][key] = value
}

// overlay shows an older state, which is only read, as if it had been migrated.
type overlay struct {
	database
	changes changes
}

// asMigrated returns db itself if it has the current schema.
func asMigrated(db database) (database, error) {
	o := overlay{database: db}
	err := db.view(func(tx reader) error {
		schema, err := tx.get(bucketMeta, []byte(keySchema))
		if err == nil && string(schema) != SchemaVersion {
			o.changes, err = convertMarks(tx)
		}
		return err
	})
	if err != nil || len(o.changes) == 0 {
		return db, err
	}
	return o, nil
}

func (o overlay) view(read func(reader) error) error {
	return o.database.view(func(tx reader) error { return read(overlayReader{tx, o.changes}) })
}

type overlayReader struct {
	reader
	changes changes
}

func (r overlayReader) get(bucket string, key []byte) ([]byte, error) {
	if value, changed := r.changes[bucket][string(key)]; changed {
		return value, nil
	}
	return r.reader.get(bucket, key)
}

func (r overlayReader) walk(bucket string, prefix, from []byte, visit func(key, value []byte) error) error {
	if len(r.changes[bucket]) == 0 {
		return r.reader.walk(bucket, prefix, from, visit)
	}
	values := map[string][]byte{}
	err := r.reader.walk(bucket, prefix, from, func(key, value []byte) error {
		values[string(key)] = value
		return nil
	})
	maps.Copy(values, r.changes[bucket])
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if key := []byte(name); err == nil && values[name] != nil && bytes.HasPrefix(key, prefix) && bytes.Compare(key, from) >= 0 {
			err = visit(key, values[name])
		}
	}
	return err
}
