package store

import (
	"encoding/json"
	"fmt"
)

// Report is the result of Check.
type Report struct {
	Location string `json:"location"`
	// Backend is bbolt or etcd.
	Backend string `json:"backend"`
	Schema  string `json:"schema"`
	// Bytes is the size of the file, or of all keys and values in etcd.
	Bytes   int64         `json:"bytes"`
	Buckets []BucketCount `json:"buckets"`
	// LastEvent is the number of the newest event, or 0. NewestEvent is that event, if it is still
	// stored.
	LastEvent   uint64 `json:"lastEvent"`
	NewestEvent *Event `json:"newestEvent,omitempty"`
	// UnfinishedRuns are continued by the next run.
	UnfinishedRuns []Run `json:"unfinishedRuns"`
	// Problems are the first fifty problems. The list is empty if the state is good.
	Problems []string `json:"problems"`

	lacksMetaPage bool
}

// IsRepairable reports whether the only problem ends when the state is next opened for writing.
func (r *Report) IsRepairable() bool { return r.lacksMetaPage && len(r.Problems) == 1 }

// BucketCount is the number of records of one kind.
type BucketCount struct {
	Name  string `json:"name"`
	Keys  int    `json:"keys"`
	Bytes int64  `json:"bytes"`
}

func (r *Report) problem(format string, args ...any) {
	const most = 50
	if len(r.Problems) < most {
		r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
	}
}

// Check reads everything, and says whether it is valid. It changes nothing. An error means that the
// state could not be read completely.
func (s *Store) Check() (Report, error) {
	r := Report{Location: s.path, UnfinishedRuns: []Run{}, Problems: []string{}}
	err := s.db.view(func(tx reader) error {
		schema, err := tx.get(bucketMeta, []byte(keySchema))
		if err != nil {
			return err
		}
		r.Schema = string(schema)
		for _, bucket := range keptBuckets() {
			if err := r.count(tx, bucket); err != nil {
				return err
			}
		}
		return r.newest(tx)
	})
	if err == nil {
		err = s.db.inspect(&r)
	}
	if err != nil {
		return r, fmt.Errorf("check the state %s: %w", s.path, err)
	}
	return r, nil
}

// verify is Check with the first problem as an error.
func (s *Store) verify() error {
	report, err := s.Check()
	if err != nil || len(report.Problems) == 0 {
		return err
	}

	return fmt.Errorf("%w: %s; %d problems in total", ErrDamaged, report.Problems[0], len(report.Problems))
}

func (r *Report) count(tx reader, bucket kept) error {
	c := BucketCount{Name: bucket.name}
	err := tx.walk(bucket.name, nil, nil, func(key, value []byte) error {
		c.Keys++
		c.Bytes += int64(len(key) + len(value))
		if err := bucket.decode(key, value); err != nil {
			r.problem("%s %q cannot be decoded: %v", bucket.name, key, err)
			return nil
		}
		if bucket.name != bucketRuns {
			return nil
		}
		var run Run
		if err := json.Unmarshal(value, &run); err == nil && run.Finished.IsZero() {
			r.UnfinishedRuns = append(r.UnfinishedRuns, run)
		}
		return nil
	})
	r.Buckets = append(r.Buckets, c)
	return err
}

// newest checks the newest event, and that no event has a higher number.
func (r *Report) newest(tx reader) (err error) {
	if r.LastEvent, err = tx.last(); err != nil {
		return err
	}
	raw, err := tx.get(bucketEvents, eventKey(r.LastEvent))
	if err != nil {
		return err
	}
	var e Event
	if raw != nil && json.Unmarshal(raw, &e) == nil { // an event that cannot be decoded was reported before
		r.NewestEvent = &e
	}
	return tx.walk(bucketEvents, nil, eventKey(r.LastEvent+1), func(key, _ []byte) error {
		r.problem("events: %q is beyond the last recorded event", key)
		return nil
	})
}

// inspect lets bbolt check its pages. Writers must wait in the meantime, because pages that they
// free would look lost.
func (b *boltDB) inspect(r *Report) error {
	r.Backend = "bbolt"
	return guard(func() error {
		tx, err := b.db.Begin(!b.db.IsReadOnly())
		if err != nil {
			return err
		}
		r.Bytes = tx.Size()
		if r.lacksMetaPage = b.lacksMetaPage; r.lacksMetaPage { // bbolt's check would stop at that page
			r.problem("file: a meta page is invalid, so the last transaction may be lost")
			return tx.Rollback()
		}
		for err := range tx.Check() {
			r.problem("file: %v", err)
		}
		return tx.Rollback()
	})
}

func (d *etcdDB) inspect(r *Report) error {
	r.Backend = "etcd"
	for _, b := range r.Buckets {
		r.Bytes += b.Bytes
	}
	return nil
}
