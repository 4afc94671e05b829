// Package store keeps what must survive the death of the controller: the state of every node,
// events, runs, and who may work on what (I7, I8). It is a bbolt file, or a prefix in etcd for
// several controllers. A transaction is durable when its method returns.
//
// Most methods take no context, because a record must also be written while a run is being
// interrupted. Instead, they have their own time limits. With etcd, Options.Timeout applies to each
// request, and reading much data takes several requests. With a file, the methods wait for the
// disk.
package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
)

// ErrInUse is returned if another process uses the state file.
var ErrInUse = errors.New("state is in use")

// ErrNoState is returned if a state is opened for reading and does not exist.
var ErrNoState = errors.New("no state yet")

// ErrDamaged is returned if the state file is damaged.
var ErrDamaged = errors.New("state is corrupt")

// ErrOutOfReach is returned by Alive, and by methods that need a session, if etcd has not confirmed
// this controller's session recently.
var ErrOutOfReach = errors.New("state is unreachable")

// ErrClaimed is returned by Claim if another controller works on one of the nodes.
var ErrClaimed = errors.New("claimed")

// ErrFenced is returned if a record belongs to a node that another controller may have by now, or
// whose claim this controller has lost. Nothing was written.
var ErrFenced = errors.New("fenced off")

var errReadOnly = errors.New("the state was opened read-only")

// Store is an open state. It is safe for concurrent use.
type Store struct {
	db database
	// path is the location for messages. It contains no secret.
	path string
	// suspensions are those of the last read. A daemon polls them, and each one lists all machines of its cluster.
	suspensions atomic.Pointer[[]decodedSuspension]
	// writeFailure is the error of the last commit that has failed, until Recover clears it.
	writeFailure atomic.Pointer[error]
	unstored     unstoredEvents
}

// Open opens the state file at path. If there is none, it creates the file and its folder. It
// returns an error for a damaged file, and for a file of another program, because such a file must
// never look like an empty fleet (I6). A state with an older schema is copied to state.db.schema-1
// and migrated.
func Open(path string) (*Store, error) {
	return openPath(path, Options{}.withDefaults())
}

// OpenReadOnly opens the state file for reading, without migrating it. It returns ErrNoState if
// there is none.
func OpenReadOnly(path string) (*Store, error) {
	return openPath(path, Options{ReadOnly: true}.withDefaults())
}

func openPath(path string, o Options) (*Store, error) {
	open := openBolt
	if o.ReadOnly {
		open = readBolt
	}
	db, err := open(path, o.Controller)
	if err != nil {
		return nil, err
	}
	if err := db.checkMetaPages(o.Log); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return newStore(db, path, o)
}

func newStore(db database, path string, o Options) (*Store, error) {
	if !o.ReadOnly {
		s := &Store{path: path}
		s.db = watchedDB{db, &s.writeFailure}
		return s, nil
	}
	migrated, err := asMigrated(db)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read the state %s: %w", path, err), db.Close())
	}
	return &Store{db: migrated, path: path}, nil
}

// Connect opens a state at a location: the path of a bbolt file, or
// etcd://host:port,host:port[/prefix], or the same with etcd+tls. Open and OpenReadOnly describe
// its errors.
func Connect(ctx context.Context, location string, o Options) (*Store, error) {
	o = o.withDefaults()
	if !IsEtcd(location) {
		return openPath(location, o)
	}
	at, err := parseLocation(location)
	if err != nil {
		return nil, err
	}
	db, err := openEtcd(ctx, at, o)
	if err != nil {
		return nil, err
	}
	return newStore(db, at.String(), o)
}

// Alive returns nil if etcd has confirmed this controller's session within the last three quarters
// of the TTL, by the local monotonic clock. Otherwise it returns ErrOutOfReach. Then others may
// take over soon, and nothing new may begin. It sends no request, so call it before every effect
// that cannot be undone. A state file is always alive.
func (s *Store) Alive() error { return s.db.alive() }

// Backup writes a consistent copy of the whole state to w as a bbolt file, even while the state is
// in use. The format is the same for a file and for etcd. Restore reads it. It does not contain
// claims and leaderships.
func (s *Store) Backup(w io.Writer) error {
	if err := s.db.backup(w); err != nil {
		return fmt.Errorf("back up the state %s: %w; it is unchanged", s.path, err)
	}
	return nil
}

// Close closes the state, and ends all rights that it has given.
func (s *Store) Close() error {
	if err := s.db.Close(); err != nil {
		return fmt.Errorf("close the state %s: %w", s.path, err)
	}
	return nil
}
