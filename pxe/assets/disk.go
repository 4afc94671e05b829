package assets

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// partialPrefix marks incomplete files. No valid name begins with it.
const partialPrefix = ".partial-"

const recordSuffix = ".sha256"

// verify compares the hash of the file with its record. If the file is missing, the error is
// fs.ErrNotExist.
func (c *Cache) verify(ctx context.Context, ref Ref) error {
	path := ref.path(c.opts.Dir)
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	want, err := readRecord(path + recordSuffix)
	if err != nil {
		// Without a record, the file cannot be verified.
		return fmt.Errorf("read its recorded SHA-256: %v", err) //nolint:errorlint // must not look like a missing file
	}
	stat, err := f.Stat()
	if err != nil {
		return err
	}
	got, err := Sum(reading{ctx, f})
	if err != nil {
		return err
	}
	if got != want {
		return fmt.Errorf("its SHA-256 is %s, expected %s", got, want)
	}
	c.remember(ref, Info{Size: stat.Size(), SHA256: want}, stat)
	return nil
}

// Sum returns the SHA-256 of everything that r has, in hex.
func Sum(r io.Reader) (string, error) {
	hash := sha256.New()
	_, err := io.Copy(hash, r)
	return hex.EncodeToString(hash.Sum(nil)), err
}

// reading makes it possible to cancel a long read.
type reading struct {
	ctx context.Context
	r   io.Reader
}

func (r reading) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.r.Read(p)
}

func readRecord(path string) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	sum, _, _ := strings.Cut(string(text), " ")
	if len(sum) != 2*sha256.Size || strings.Trim(sum, "0123456789abcdef") != "" {
		return "", fmt.Errorf("%s does not start with a SHA-256", path)
	}
	return sum, nil
}

// partial is an incomplete file. It is in the directory of the final file, so that the rename at
// the end is atomic.
type partial struct {
	*os.File
	final string
	gone  bool // its temporary name does not belong to this file any more
}

func createPartial(final string) (*partial, error) {
	dir := filepath.Dir(final)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, diskError(err)
	}
	f, err := os.CreateTemp(dir, partialPrefix+filepath.Base(final)+"-*")
	if err != nil {
		return nil, diskError(err)
	}
	return &partial{File: f, final: final}, nil
}

// discard removes the partial file. After commit, it does nothing. The name is removed before the
// lock is released.
func (p *partial) discard() {
	if p.gone {
		return
	}
	p.gone = true
	_ = os.Remove(p.Name()) // already renamed after commit
	_ = p.Close()           // already closed after commit
}

// commit makes the file durable under its final name. It syncs the content, then renames the file,
// then syncs the directory, so that a power cut leaves all of it or nothing. It closes the file
// last, because that releases the lock of a download. The next holder must find that the name is
// gone.
func (p *partial) commit() error {
	if err := p.Chmod(0o644); err != nil {
		return diskError(err)
	}
	if err := p.Sync(); err != nil {
		return diskError(err)
	}
	if err := os.Rename(p.Name(), p.final); err != nil {
		return diskError(err)
	}
	p.gone = true
	if err := p.Close(); err != nil {
		return diskError(err)
	}
	return syncDir(filepath.Dir(p.final))
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return diskError(err)
	}
	defer func() { _ = d.Close() }()
	if err := d.Sync(); err != nil {
		return diskError(err)
	}
	return nil
}

// writeRecord stores the hash before the file is renamed into place. A record without a file is
// harmless, but a file without a record is refused.
func writeRecord(path, sum string) error {
	p, err := createPartial(path + recordSuffix)
	if err != nil {
		return err
	}
	defer p.discard()
	if _, err := fmt.Fprintf(p, "%s  %s\n", sum, filepath.Base(path)); err != nil {
		return diskError(err)
	}
	return p.commit()
}

// diskError adds what a person can do about the disk.
func diskError(err error) error {
	hint := "check that the cache directory is writable, or choose another with assets.cache"
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		hint = "free up space in the cache directory, or choose another with assets.cache"
	}
	return localError{fmt.Errorf("%w; %s", err, hint)}
}

// localError marks errors of this host, which another attempt will not solve.
type localError struct{ error }

func (e localError) Unwrap() error { return e.error }
