package clitest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// UnpackArchive unpacks a .tar.gz file into a folder.
func UnpackArchive(t *testing.T, file, dir string) {
	t.Helper()
	archive := tar.NewReader(OpenGzip(t, file))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.Clean("/"+header.Name))
		if header.Typeflag == tar.TypeDir {
			continue
		}
		content, err := io.ReadAll(archive)
		write := func() error { return os.WriteFile(path, content, 0o600) }
		if header.Typeflag == tar.TypeSymlink {
			write = func() error { return os.Symlink(header.Linkname, path) }
		}
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), write()); err != nil {
			t.Fatal(err)
		}
	}
}

// OpenGzip returns the content of a .gz file.
func OpenGzip(t *testing.T, file string) io.Reader {
	t.Helper()
	packed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	return unpacked
}
