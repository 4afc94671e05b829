// Package memo caches the results of expensive work for a while, and what hosts have answered to one piece of work.
package memo

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"sync"
	"time"
)

// Key identifies the inputs of some work, and does not reveal them.
type Key [sha256.Size]byte

// KeyOf returns the key of some inputs.
func KeyOf[T string | []byte](inputs ...T) Key {
	sum := sha256.New()
	for _, input := range inputs {
		_, _ = sum.Write(binary.BigEndian.AppendUint64(nil, uint64(len(input)))) // a hash never returns an error
		_, _ = sum.Write([]byte(input))
	}
	return Key(sum.Sum(nil))
}

// PerNode is the Size of a table that a command fills for each node and then reads again. It is for 5,000 nodes with three
// entries each. A table that is too small for such a pass has lost nearly every result before the next.
const PerNode = 16_000

// Table has the results of one kind of work. It is safe for concurrent use.
type Table[V any] struct {
	// Keep is how long a result is used, and KeepFailure how long an error is. Both begin when the work ends.
	Keep, KeepFailure time.Duration
	// Size is the most results that are kept.
	Size int

	mu      sync.Mutex
	entries map[Key]*entry[V]
	cleaned time.Time // when the expired ones were last dropped
}

type entry[V any] struct {
	result func() (V, error)
	until  time.Time // zero while the work goes on
}

func (e *entry[V]) expired() bool { return !e.until.IsZero() && time.Now().After(e.until) }

// Get returns the result for a key. Callers with the same key share one call of work.
func (t *Table[V]) Get(key Key, work func() (V, error)) (V, error) {
	t.mu.Lock()
	e := t.entries[key]
	if e == nil || e.expired() {
		e = &entry[V]{}
		e.result = sync.OnceValues(func() (value V, err error) {
			defer func() { t.finish(e, err) }()
			return work()
		})
		t.makeRoom()
		t.entries[key] = e
	}
	t.mu.Unlock()
	return e.result()
}

// Forget drops the result for a key.
func (t *Table[V]) Forget(key Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.entries, key)
}

func (t *Table[V]) finish(e *entry[V], err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e.until = time.Now().Add(t.Keep); err != nil {
		e.until = time.Now().Add(t.KeepFailure)
	}
}

// makeRoom drops the expired results now and then, so that a daemon does not fill a large table with them. Of a full table,
// it then drops any others until a quarter is free.
func (t *Table[V]) makeRoom() {
	if t.entries == nil {
		t.entries = map[Key]*entry[V]{}
	}
	isFull := len(t.entries) >= t.Size
	if isFull || time.Since(t.cleaned) > t.Keep {
		maps.DeleteFunc(t.entries, func(_ Key, e *entry[V]) bool { return e.expired() })
		t.cleaned = time.Now()
	}
	if isFull {
		maps.DeleteFunc(t.entries, func(Key, *entry[V]) bool { return len(t.entries) > t.Size*3/4 })
	}
}
