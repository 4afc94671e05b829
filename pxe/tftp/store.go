package tftp

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/talos-provision/provision/pxe/ipxe"
)

// largestFile limits the memory for one file. iPXE binaries have about 1 MB.
const largestFile = 32 << 20

// store keeps the binaries in memory for all transfers. It reads a file again after it was replaced
// on disk.
type store struct {
	dir string

	mu   sync.Mutex
	kept map[string]keptFile
}

type keptFile struct {
	content []byte // not written after it was read
	size    int64
	changed time.Time
}

func (s *store) read(name string) ([]byte, error) {
	for _, candidate := range ipxe.Files(name) {
		content, err := s.readFile(filepath.Join(s.dir, candidate))
		if !errors.Is(err, fs.ErrNotExist) {
			return content, err
		}
	}
	return nil, errMissing
}

func (s *store) readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read iPXE binary: %w; check the iPXE directory", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if k, ok := s.kept[path]; ok && k.size == info.Size() && k.changed.Equal(info.ModTime()) {
		return k.content, nil
	}
	if !info.Mode().IsRegular() || info.Size() > largestFile {
		return nil, fmt.Errorf("read iPXE binary %s: it is not a regular file of at most %d bytes; run `provision assets ipxe`", path, largestFile)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read iPXE binary: %w; check the iPXE directory", err)
	}
	if s.kept == nil {
		s.kept = map[string]keptFile{}
	}
	s.kept[path] = keptFile{content: content, size: int64(len(content)), changed: info.ModTime()}
	return content, nil
}
