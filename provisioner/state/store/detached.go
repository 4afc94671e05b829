package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// Detach closes a state file, and returns a copy of it in memory that has no events and cannot be written. A reader's lock
// keeps every writer off the file, so a reader that waits for machines works on such a copy.
func (s *Store) Detach() (*Store, error) {
	copied := detached{none: none{newLocalRights("")}, buckets: map[string][]entry{}}

	err := s.db.view(func(tx reader) error {
		for _, bucket := range keptBuckets() {
			if bucket.name == bucketEvents { // they are most of a state
				continue
			}

			if err := copied.copyBucket(tx, bucket.name); err != nil {
				return err
			}
		}

		return nil
	})
	if err := errors.Join(err, s.db.Close()); err != nil {
		return nil, fmt.Errorf("read the state %s: %w", s.path, err)
	}

	return &Store{db: copied, path: s.path}, nil
}

// detached is a database in memory, and its own reader.
type detached struct {
	none

	buckets map[string][]entry // each in the order of its keys
}

type entry struct{ key, value []byte }

func (d detached) copyBucket(from reader, name string) error {
	return from.walk(name, nil, nil, func(key, value []byte) error {
		d.buckets[name] = append(d.buckets[name], entry{bytes.Clone(key), bytes.Clone(value)})

		return nil
	})
}

func (d detached) view(read func(reader) error) error { return read(d) }

// seek returns the entries from a key on.
func (d detached) seek(bucket string, key []byte) (rest []entry, found bool) {
	at, found := slices.BinarySearchFunc(d.buckets[bucket], key, func(e entry, key []byte) int { return bytes.Compare(e.key, key) })

	return d.buckets[bucket][at:], found
}

func (d detached) get(bucket string, key []byte) ([]byte, error) {
	if rest, found := d.seek(bucket, key); found {
		return rest[0].value, nil
	}

	return nil, nil
}

func (d detached) walk(bucket string, prefix, from []byte, visit func(key, value []byte) error) error {
	if bytes.Compare(from, prefix) < 0 {
		from = prefix
	}

	rest, _ := d.seek(bucket, from)
	for _, e := range rest {
		if !bytes.HasPrefix(e.key, prefix) {
			break
		}

		if err := visit(e.key, e.value); err != nil {
			return err
		}
	}

	return nil
}
