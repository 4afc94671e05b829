package unpack

import (
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"filippo.io/age"

	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

const (
	zipCommand = "unzip FILE"
	// maxEntries limits how many files of an archive are looked into.
	maxEntries = 100
	// maxIndex limits what is read to list them, because archive/zip keeps the list in memory.
	maxIndex = 4 << 20
)

// file is an *os.File.
type file interface {
	io.ReaderAt
	Stat() (fs.FileInfo, error)
}

func openZip(s *Stream, from *layer) (io.Reader, error) {
	at, size, err := s.randomAccess(from)
	if err != nil {
		return nil, err
	}
	tooMany := unsupported(fmt.Sprintf("its zip archive has more than %d files", maxEntries), zipCommand)
	listing, listed := true, 0
	archive, err := zip.NewReader(readerAtFunc(func(p []byte, offset int64) (int, error) {
		if listed += len(p); listing && listed > maxIndex {
			return 0, tooMany
		}
		n, err := at.ReadAt(p, offset)
		if _, ofDisk := errors.AsType[*fs.PathError](err); ofDisk && offset >= 0 {
			from.failure = err
		}
		return n, err
	}), size)
	if listing = false; err != nil && !errors.Is(err, zip.ErrInsecurePath) { // no name is used
		return nil, err
	}
	entries := slices.DeleteFunc(archive.File, func(f *zip.File) bool { return !f.Mode().IsRegular() })
	if len(entries) > maxEntries {
		return nil, tooMany
	}
	entry, err := chooseEntry(entries)
	if err != nil {
		return nil, err
	}
	return openEntry(entry)
}

// chooseEntry passes over what scripts put beside a snapshot, such as its checksum or a log.
func chooseEntry(entries []*zip.File) (*zip.File, error) {
	if len(entries) == 1 {
		return entries[0], nil
	}
	var candidates []*zip.File
	for _, entry := range entries {
		content, err := openEntry(entry)
		if err != nil {
			return nil, err
		}
		head, err := io.ReadAll(io.LimitReader(content, 4096))
		if _, known := recognise(head); known || err != nil || etcdsnapshot.IsDatabase(head) {
			candidates = append(candidates, entry)
		}
	}
	if len(candidates) != 1 {
		return nil, unsupported(fmt.Sprintf("its zip archive has %d files that may be a snapshot", len(candidates)), zipCommand)
	}
	return candidates[0], nil
}

func openEntry(entry *zip.File) (io.Reader, error) {
	const encrypted = 1 // APPNOTE.TXT, 4.4.4
	if entry.Flags&encrypted != 0 {
		return nil, unsupported("its zip archive has a password", zipCommand)
	}
	content, err := entry.Open()
	if errors.Is(err, zip.ErrAlgorithm) {
		return nil, unsupported("its zip archive is not compressed with deflate", "7z x FILE")
	}
	return content, err
}

type readerAtFunc func([]byte, int64) (int, error)

func (f readerAtFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }

var errSpool = errors.New("a zip archive inside another layer needs temporary space")

// randomAccess is for an archive, whose index is at its end. A stream is copied into a file without a name, under a key that
// only this process has.
func (s *Stream) randomAccess(from *layer) (io.ReaderAt, int64, error) {
	if from.file != nil {
		info, err := from.file.Stat()
		if from.failure = err; err != nil {
			return nil, 0, err
		}
		return from.file, info.Size(), nil
	}
	at, size, err := s.spool(from)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w; set TMPDIR on the controller, or pass the archive itself", errSpool, err)
	}
	return at, size, nil
}

func (s *Stream) spool(from io.Reader) (io.ReaderAt, int64, error) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, 0, err
	}
	temporary, err := os.CreateTemp("", "provision-zip-")
	if err != nil {
		return nil, 0, err
	}
	s.closers = append(s.closers, temporary)
	if err := os.Remove(temporary.Name()); err != nil {
		return nil, 0, err
	}
	sealed, err := age.Encrypt(temporary, key.Recipient())
	if err != nil {
		return nil, 0, err
	}
	_, err = io.Copy(sealed, from)
	if err := errors.Join(err, sealed.Close()); err != nil {
		return nil, 0, err
	}
	size, err := temporary.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, 0, err
	}
	return age.DecryptReaderAt(temporary, size, key)
}
