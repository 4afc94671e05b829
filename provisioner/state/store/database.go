package store

import (
	"context"
	"io"
)

// database stores ordered keys and values in buckets, with atomic transactions. bbolt and etcd
// implement it. Everything about nodes, runs and events is above it.
type database interface {
	// view calls a function with a consistent state.
	view(func(reader) error) error
	// update commits all writes of a function, or none. The function may run several times. Nothing
	// that it has read may change before the commit.
	update(func(writer) error) error
	// batch is like update. Concurrent callers share a commit.
	batch(func(writer) error) error
	// capacity is how many keys one update can change.
	capacity() int
	// backup writes everything except rights as a bbolt file.
	backup(io.Writer) error
	// inspect adds checks of this kind of database to a report.
	inspect(*Report) error
	// arbiter decides which controller may do what.
	arbiter
	io.Closer
}

// reader reads values. They are only valid until view or update ends.
type reader interface {
	// get returns nil if there is no such key or bucket.
	get(bucket string, key []byte) ([]byte, error)
	// walk visits the keys that begin with prefix, in order and starting at from.
	walk(bucket string, prefix, from []byte, visit func(key, value []byte) error) error
	// last is the number of the newest event, or 0.
	last() (uint64, error)
}

// writer is what update passes to its function.
type writer interface {
	get(bucket string, key []byte) ([]byte, error)
	put(bucket string, key, value []byte) error
	del(bucket string, key []byte) error
	// append adds an event with the next number.
	append(event []byte) error
	// fence makes the commit fail if another controller has the right to work on a node, given as
	// cluster/name.
	fence(node string)
}

// arbiter gives rights to work on nodes and to lead sites. With a bbolt file, the rights are only
// inside of the process, because no other process can open the file.
type arbiter interface {
	claim(ctx context.Context, keys []string, what string) (*Claim, error)
	holders() ([]Holder, error)
	lead(ctx context.Context, site string) (*Leadership, error)
	leader(site string) (Holder, bool, error)
	alive() error
	// mayWork and mayServe return alive. They also check that the right to the node or site was not
	// lost.
	mayWork(node string) error
	mayServe(site string) error
}
