package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
)

// A bbolt file begins with two pages that describe the file after the last two transactions. The
// newer valid page counts. bbolt maps the file and trusts this description. If the file is shorter,
// reading the missing pages would end the process.

// The layout of such a page. Its numbers have the byte order of the host.
const (
	pageHeader   = 16
	metaMagic    = 0xED0CDAED
	metaChecksum = 56 // the length of the part that the checksum covers
	metaPageSize = 8
	metaPages    = 40
	metaTxID     = 48
)

// description is the content of such a page.
type description struct {
	pageSize uint32
	pages    uint64 // the minimum number of pages in the file
	txID     uint64
}

// whole checks that the file has all its pages. While another process writes to the file, it may be
// inconsistent. Then the lock decides.
func whole(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	newest, found := describe(f)
	info, err := f.Stat() // read after the description, because the file grows first
	switch {
	case err != nil:
		return err
	case info.Size() == 0:
		return fmt.Errorf("%w: the file is empty; provision never leaves an empty state file", ErrDamaged)
	case !found:
		return nil // not a database; bbolt reports this
	}
	if want := newest.pages * uint64(newest.pageSize); uint64(info.Size()) < want {
		return fmt.Errorf("%w: the file is truncated: it has %d bytes of %d", ErrDamaged, info.Size(), want)
	}
	return nil
}

// describe returns the newest valid description of a file.
func describe(f io.ReaderAt) (newest description, found bool) {
	first, ok := readMeta(f, 0)
	if ok {
		newest, found = first, true
	}
	// The second page follows the first one. If the first one is invalid, the usual page sizes are
	// tried.
	for _, size := range []int64{int64(first.pageSize), 4096, 16384, 65536} {
		second, ok := readMeta(f, size)
		if size > 0 && ok && (!found || second.txID > newest.txID) {
			newest, found = second, true
		}
	}
	return newest, found
}

func readMeta(f io.ReaderAt, at int64) (description, bool) {
	page := make([]byte, metaChecksum+8)
	if _, err := f.ReadAt(page, at+pageHeader); err != nil && !errors.Is(err, io.EOF) {
		return description{}, false
	}
	sum := fnv.New64a()
	_, _ = sum.Write(page[:metaChecksum]) // this never fails
	if binary.NativeEndian.Uint32(page) != metaMagic || binary.NativeEndian.Uint64(page[metaChecksum:]) != sum.Sum64() {
		return description{}, false
	}
	return description{
		pageSize: binary.NativeEndian.Uint32(page[metaPageSize:]),
		pages:    binary.NativeEndian.Uint64(page[metaPages:]),
		txID:     binary.NativeEndian.Uint64(page[metaTxID:]),
	}, true
}
