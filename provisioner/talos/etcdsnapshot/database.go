package etcdsnapshot

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
)

var (
	// ErrDamaged is wrapped if a file is known to be a snapshot, or a layer around one, and is not whole.
	ErrDamaged = errors.New("it is truncated or corrupt")
	// ErrNoChecksum means that a database has all its pages, but not the SHA-256 with which etcd ends a snapshot
	// (etcd-io/etcd, server/etcdserver/api/v3rpc/maintenance.go).
	ErrNoChecksum = errors.New("it is a database without a checksum, such as a copy of member/snap/db")
	// ErrUnknownFormat means that a stream neither begins nor ends like a snapshot.
	ErrUnknownFormat = errors.New("it is not an etcd snapshot, nor a known archive of one")
)

// A bbolt file begins with two meta pages. These are the offsets in one (etcd-io/bbolt, internal/common/meta.go).
const (
	magicAt, pageSizeAt, rootAt, pagesAt, txidAt, checksumAt, metaSize = 16, 24, 32, 56, 64, 72, 80

	magic       = 0xED0CDAED
	maxPageSize = 64 << 10
	// headSize has both meta pages.
	headSize = maxPageSize + metaSize
)

// IsDatabase reports whether the first bytes of a file are those of bbolt.
func IsDatabase(head []byte) bool {
	return len(head) >= magicAt+4 && binary.LittleEndian.Uint32(head[magicAt:]) == magic
}

// meta describes the database after a transaction.
type meta struct{ pageSize, root, pages, txid uint64 }

func parseMeta(page []byte) (m meta, valid bool) {
	if len(page) < metaSize || !IsDatabase(page) {
		return meta{}, false
	}
	sum, order := fnv.New64a(), binary.LittleEndian
	_, _ = sum.Write(page[magicAt:checksumAt]) // a hash takes everything
	m = meta{uint64(order.Uint32(page[pageSizeAt:])), order.Uint64(page[rootAt:]), order.Uint64(page[pagesAt:]), order.Uint64(page[txidAt:])}
	return m, sum.Sum64() == order.Uint64(page[checksumAt:]) && m.pageSize > 0
}

// newestMeta tolerates one torn meta page, as bbolt does.
func newestMeta(head []byte) (newest meta, found bool) {
	for at := 0; at < len(head); at = max(2*at, 1024) { // the second one is at the page size
		if m, valid := parseMeta(head[at:]); valid && (at == 0 || m.pageSize == uint64(at)) && (!found || m.txid > newest.txid) {
			newest, found = m, true
		}
	}
	return newest, found
}

// diagnose says what a stream is that does not end with its checksum.
func diagnose(head []byte, size uint64) error {
	m, found := newestMeta(head)
	switch {
	case size == 0:
		return fmt.Errorf("%w: it is empty", ErrUnknownFormat)
	case !found && !IsDatabase(head):
		return ErrUnknownFormat
	case !found:
		return fmt.Errorf("%w: its meta pages are invalid", ErrDamaged)
	case size/m.pageSize < m.pages:
		return fmt.Errorf("%w: it has %d of its %d pages", ErrDamaged, size/m.pageSize, m.pages)
	case size%m.pageSize == 0:
		return ErrNoChecksum
	}
	return fmt.Errorf("%w: its checksum does not match", ErrDamaged)
}

// Read passes a snapshot to use, which must read all of it, and then says what it was. With skipHashCheck, a database without a
// checksum gets one, so that Talos can still verify the upload.
func Read(from io.Reader, skipHashCheck bool, use func(io.Reader) error) (Contents, error) {
	s := NewScanner()
	stream := io.TeeReader(from, s)
	if skipHashCheck {
		stream = io.MultiReader(stream, &missingSum{scanner: s})
	}
	if err := use(stream); err != nil {
		return Contents{}, err
	}
	return s.Finish()
}

// Discard is the use of a caller that only wants the Contents.
func Discard(from io.Reader) error {
	_, err := io.Copy(io.Discard, from)
	return err
}

// missingSum yields the checksum of what a scanner has seen, if that lacks one.
type missingSum struct {
	scanner *Scanner
	unread  []byte
}

func (m *missingSum) Read(p []byte) (int, error) {
	if s := m.scanner; !s.found.HashSkipped && errors.Is(s.diagnose(), ErrNoChecksum) {
		s.consume(len(s.pending))
		m.unread, s.found.HashSkipped = s.hash.Sum(make([]byte, 0, sha256.Size)), true
		_, _ = s.Write(m.unread) // it never fails
	}
	if len(m.unread) == 0 {
		return 0, io.EOF
	}
	n := copy(p, m.unread)
	m.unread = m.unread[n:]
	return n, nil
}
