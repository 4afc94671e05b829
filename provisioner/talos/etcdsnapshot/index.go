package etcdsnapshot

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"math"
)

// indexKey is in the bucket meta, which is so small that bbolt keeps it in the root page. Its value follows it
// (etcd-io/etcd, server/storage/schema/cindex.go).
const indexKey = "consistent_index"

// RaftIndex returns the index of the last Raft entry that a database has applied, or 0 if that is unknown. It reads only up to the
// root page, because other pages may have old copies of the key, or a user's data that contains it.
func RaftIndex(database io.Reader) uint64 {
	from := bufio.NewReaderSize(database, headSize)
	head, _ := from.Peek(headSize) // a short one is checked below
	m, found := newestMeta(head)
	if !found || m.pageSize > maxPageSize || m.root > math.MaxInt/maxPageSize {
		return 0
	}
	if _, err := from.Discard(int(m.root * m.pageSize)); err != nil { //nolint:gosec // both are checked
		return 0
	}
	page, _ := from.Peek(int(m.pageSize))
	_, value, _ := bytes.Cut(page, []byte(indexKey))
	if len(value) < 8 {
		return 0
	}
	return binary.BigEndian.Uint64(value)
}
