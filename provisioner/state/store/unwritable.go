package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/talos-provision/provision/internal/system"
)

// watchedDB remembers that a commit has failed, as on a full disk. Reads still work then, so nothing else would show it.
type watchedDB struct {
	database

	failure *atomic.Pointer[error]
}

func (w watchedDB) update(work func(writer) error) error { return w.watch(w.database.update, work) }

func (w watchedDB) batch(work func(writer) error) error { return w.watch(w.database.batch, work) }

func (w watchedDB) watch(commit func(func(writer) error) error, work func(writer) error) error {
	var hasWorked atomic.Bool

	err := commit(func(tx writer) error {
		err := work(tx)
		hasWorked.Store(err == nil)

		return err
	})

	if err != nil && hasWorked.Load() && !errors.Is(err, ErrFenced) && w.alive() == nil {
		w.failure.Store(&err)
	}

	return err
}

// Writable returns why the state cannot be written: its disk is full, or a write has failed and Recover has not succeeded since.
// It writes nothing.
func (s *Store) Writable() error {
	var cause error

	switch failure := s.writeFailure.Load(); {
	case failure != nil:
		cause = *failure
	case !IsEtcd(s.path) && isDiskFull(s.path):
		cause = syscall.ENOSPC
	default:
		return nil
	}

	return fmt.Errorf("the state %s cannot be written: %w; %s", s.path, cause, advice(s.path, cause, "check its storage"))
}

// isDiskFull does not wait for a commit to fail. The file has spare pages for a while, but leases and checkouts have none.
func isDiskFull(file string) bool {
	const leastFree = 64 << 10

	disk, err := system.MeasureDisk(file)

	return err == nil && disk.Size > 0 && disk.Writable < leastFree
}

// unstoredEvents wait in memory until the state can be written again. The mutex is never held during a commit,
// because concurrent events share one.
type unstoredEvents struct {
	mutex  sync.Mutex
	events []Event
}

// maxUnstored is more than two events for each node of a large fleet.
const maxUnstored = 20_000

// TellOrKeep is like Tell for news that must reach the webhooks even if the state cannot be written. It then keeps the
// event for Unstored and Recover.
func (s *Store) TellOrKeep(e Event) error {
	if e.needsClaim() { // that may have ended by the time that the state recovers
		return s.Tell(e)
	}

	if len(s.Unstored()) == 0 {
		if err := s.Tell(e); err == nil || s.writeFailure.Load() == nil {
			return err
		}
	}

	s.unstored.mutex.Lock()
	defer s.unstored.mutex.Unlock()

	if len(s.unstored.events) >= maxUnstored {
		return fmt.Errorf("%d events already wait for the state %s", maxUnstored, s.path)
	}

	s.unstored.events = append(s.unstored.events, e)

	return nil
}

// Unstored returns the events that wait, the oldest first.
func (s *Store) Unstored() []Event {
	s.unstored.mutex.Lock()
	defer s.unstored.mutex.Unlock()

	return slices.Clone(s.unstored.events)
}

// Recover tries a state again after a failed write, and stores the events that wait. Only one goroutine may call it.
func (s *Store) Recover() error {
	failure := s.writeFailure.Load()
	if failure != nil {
		if err := s.tryLargeWrite(); err != nil {
			return err
		}
	}

	// An event leaves the list before its commit, so that no webhook finds it in both places.
	for e, found := s.unstored.takeFirst(); found; e, found = s.unstored.takeFirst() {
		if err := s.Tell(e); err != nil {
			s.unstored.putBack(e)

			return err
		}
	}

	s.writeFailure.CompareAndSwap(failure, nil)

	return nil
}

func (u *unstoredEvents) takeFirst() (e Event, found bool) {
	u.mutex.Lock()
	defer u.mutex.Unlock()

	if len(u.events) == 0 {
		return e, false
	}

	e, u.events = u.events[0], u.events[1:]

	return e, true
}

func (u *unstoredEvents) putBack(e Event) {
	u.mutex.Lock()
	defer u.mutex.Unlock()

	u.events = slices.Insert(u.events, 0, e)
}

// tryLargeWrite needs new pages. On a full disk, a small write succeeds whenever it finds some that the file has freed.
func (s *Store) tryLargeWrite() error {
	const size = 256 << 10

	key := []byte("write-check:") // no cluster has a colon in its name

	filler, err := json.Marshal(strings.Repeat(".", size))
	if err != nil {
		return err
	}

	if err := s.db.update(func(tx writer) error { return tx.put(bucketMarks, key, filler) }); err != nil {
		return err
	}

	return s.db.update(func(tx writer) error { return tx.del(bucketMarks, key) })
}
