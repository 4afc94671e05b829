package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// IsReadOnly reports whether a write has failed because there is no state, or it was opened to be read only.
func IsReadOnly(err error) bool {
	return errors.Is(err, errReadOnly) || errors.Is(err, bbolterrors.ErrDatabaseReadOnly)
}

// lockTimeout is how long to wait for another process that uses the file.
const lockTimeout = 2 * time.Second

// boltCapacity is how many keys one transaction changes. They are kept in memory.
const boltCapacity = 10_000

// boltDB is a state in a file on this host.
type boltDB struct {
	*localRights
	db   *bbolt.DB
	path string
	// lacksMetaPage means that a meta page is invalid, and that a reader cannot repair it.
	lacksMetaPage bool
}

var _ database = (*boltDB)(nil)

// openBolt opens a state file for writing, and creates it if there is none.
func openBolt(path, controller string) (*boltDB, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("create the directory of the state %s: %w; %s", path, err, advice(path, err, "choose another location with --state"))
	}
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		if err := createBolt(path); err != nil {
			return nil, fmt.Errorf("create the state %s: %w; %s", path, err, advice(path, err, "choose another location with --state"))
		}
	}
	db, err := openFile(path, false)
	if err != nil {
		return nil, err
	}
	b := &boltDB{localRights: newLocalRights(controller), db: db, path: path}
	if err := b.prepare(); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// readBolt opens a state file for reading.
func readBolt(path, controller string) (*boltDB, error) {
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("open the state %s: %w; a run creates it, or set its location with --state", path, ErrNoState)
	}
	db, err := openFile(path, true)
	if err != nil {
		return nil, err
	}
	b := &boltDB{localRights: newLocalRights(controller), db: db, path: path}
	if _, err := b.schema(); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// createBolt makes a new state under another name, and then gives it its place. Therefore a state
// file is always complete, and an empty one must be damaged (I6).
func createBolt(path string) error {
	fresh, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".new-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(fresh.Name()) }()
	if err := fresh.Close(); err != nil {
		return err
	}
	db, err := bbolt.Open(fresh.Name(), 0o600, nil)
	if err != nil {
		return err
	}
	if err := errors.Join(db.Update(createBuckets), db.Close()); err != nil {
		return err
	}
	if err := publish(fresh.Name(), path); !errors.Is(err, os.ErrExist) {
		return err
	}
	return nil // another process was faster
}

// publish gives a finished file its name. It returns os.ErrExist if the name is in use.
func publish(fresh, path string) error {
	if err := os.Link(fresh, path); err != nil {
		return err
	}
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

func openFile(path string, readOnly bool) (db *bbolt.DB, err error) {
	err = guard(func() (err error) {
		if err := whole(path); err != nil {
			return err
		}
		db, err = bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout, ReadOnly: readOnly})
		return err
	})
	switch {
	case errors.Is(err, bbolterrors.ErrTimeout):
		return nil, fmt.Errorf("open the state %s: %w by another provision process; wait for it to exit, or choose another state with --state", path, ErrInUse)
	case err != nil:
		return nil, fmt.Errorf("open the state %s: %w; %s", path, err, advice(path, err, adviceOnDamage))
	}
	return db, nil
}

// guard converts the panics and faults that a damaged file causes into errors. bbolt panics on an
// invalid page, and a missing page causes a fault.
func guard(work func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v; move the file aside or restore a backup", ErrDamaged, p)
		}
	}()
	return work()
}

func (b *boltDB) view(work func(reader) error) error {
	return guard(func() error {
		return b.db.View(func(tx *bbolt.Tx) error { return work(boltTx{tx: tx}) })
	})
}

// update returns when both meta pages have the write. It stores holds, suspensions and the end of every job, while the many
// steps of a job go through batch, and are spared the second commit.
func (b *boltDB) update(work func(writer) error) error {
	defer AfterStateWrite()

	if err := guard(func() error { return b.db.Update(b.with(work)) }); err != nil {
		return err
	}

	_ = b.copyMetaPage() // the write is committed, and the next one reports a disk that has failed

	return nil
}

func (b *boltDB) batch(work func(writer) error) error {
	defer AfterStateWrite()
	return guard(func() error { return b.db.Batch(b.with(work)) })
}

// with guards the function, because Batch may run it in another goroutine.
func (*boltDB) with(work func(writer) error) func(*bbolt.Tx) error {
	return func(tx *bbolt.Tx) error {
		return guard(func() error { return work(boltTx{tx: tx}) })
	}
}

func (*boltDB) capacity() int { return boltCapacity }

func (b *boltDB) backup(w io.Writer) error {
	return guard(func() error {
		return b.db.View(func(tx *bbolt.Tx) error {
			_, err := tx.WriteTo(w)
			return err
		})
	})
}

func (b *boltDB) Close() error {
	b.end()
	return b.db.Close()
}

// boltTx is a transaction on a file.
type boltTx struct{ tx *bbolt.Tx }

func (t boltTx) get(bucket string, key []byte) ([]byte, error) {
	b := t.tx.Bucket([]byte(bucket))
	if b == nil { // an older schema, opened for reading
		return nil, nil
	}
	return b.Get(key), nil
}

func (t boltTx) walk(bucket string, prefix, from []byte, visit func(key, value []byte) error) error {
	b := t.tx.Bucket([]byte(bucket))
	if b == nil {
		return nil
	}
	if bytes.Compare(from, prefix) < 0 {
		from = prefix
	}
	cursor := b.Cursor()
	for key, value := cursor.Seek(from); key != nil && bytes.HasPrefix(key, prefix); key, value = cursor.Next() {
		if err := visit(key, value); err != nil {
			return err
		}
	}
	return nil
}

func (t boltTx) last() (uint64, error) { return t.tx.Bucket([]byte(bucketEvents)).Sequence(), nil }

func (t boltTx) put(bucket string, key, value []byte) error {
	b := t.tx.Bucket([]byte(bucket))
	if b == nil {
		var err error
		if b, err = t.tx.CreateBucket([]byte(bucket)); err != nil {
			return err
		}
	}
	return b.Put(key, value)
}

func (t boltTx) del(bucket string, key []byte) error {
	if b := t.tx.Bucket([]byte(bucket)); b != nil {
		return b.Delete(key)
	}
	return nil
}

func (t boltTx) append(event []byte) error {
	events := t.tx.Bucket([]byte(bucketEvents))
	seq, err := events.NextSequence()
	if err != nil {
		return err
	}
	return events.Put(eventKey(seq), event)
}

// fence does nothing, because no other process can open the file.
func (boltTx) fence(string) {}
