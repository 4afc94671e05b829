package source

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"

	gogit "github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp/capability"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp/sideband"
)

// maxAnswer limits what a server may send in addition to the objects, such as its branches, in
// bytes.
const maxAnswer = 32 << 20

// limited is a reader that returns a refusal when more than its limit has come.
type limited struct {
	from        io.Reader
	read, limit int64
	what        string // for the refusal
}

// Read reads.
func (l *limited) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	if l.read += int64(n); l.read > l.limit {
		return 0, tooLarge(l.what, l.limit)
	}
	return n, err
}

// answer limits all that a server sends in a session.
func answer(from io.Reader, maxBytes int64) io.Reader {
	return &limited{from: from, limit: maxBytes + maxAnswer, what: "the server response"}
}

// packOf extracts the pack from the server's answer.
func packOf(agreed *capability.List, response io.Reader) io.Reader {
	switch {
	case agreed.Supports(capability.Sideband64k):
		return sideband.NewDemuxer(sideband.Sideband64k, response)
	case agreed.Supports(capability.Sideband):
		return sideband.NewDemuxer(sideband.Sideband, response)
	}
	return response
}

// unpack copies the objects of a pack into a repository. It checks their sizes first, because go-git
// does not, and a few bytes may stand for an object that fills the memory.
func unpack(pack io.Reader, repository *gogit.Repository, folder string, maxBytes int64) error {
	f, err := os.CreateTemp(folder, "fetched-*")
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	size, err := io.Copy(f, pack)
	if err != nil {
		return err
	}
	if err := measure(io.NewSectionReader(f, 0, size), maxBytes); err != nil {
		return err
	}
	return packfile.UpdateObjectStorage(repository.Storer, io.NewSectionReader(f, 0, size))
}

// measure returns a refusal if an object is larger than a limit.
func measure(pack io.Reader, limit int64) error {
	scanner := packfile.NewScanner(pack)
	_, count, err := scanner.Header()
	if err != nil {
		return fmt.Errorf("read the pack: %w", err)
	}
	for range count {
		header, err := scanner.NextObjectHeader()
		if err != nil {
			return fmt.Errorf("read the pack: %w", err)
		}
		size := uint64(header.Length) //nolint:gosec // it is positive
		if header.Type.IsDelta() && header.Length <= limit {
			if size, err = deltaSize(scanner); err != nil {
				return fmt.Errorf("read the pack: %w", err)
			}
		}
		if size > uint64(limit) { //nolint:gosec // it is positive
			return tooLarge("a fetched file", limit)
		}
	}
	return nil
}

// deltaSize returns the size of the object that a delta makes, which is its second number.
func deltaSize(scanner *packfile.Scanner) (uint64, error) {
	delta, err := scanner.ReadObject()
	if err != nil {
		return 0, err
	}
	defer func() { _ = delta.Close() }()
	r := bufio.NewReader(delta)
	if _, err := binary.ReadUvarint(r); err != nil {
		return 0, err
	}
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, r)
	return size, err
}
