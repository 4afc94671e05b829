package clustercmd

import (
	"path/filepath"

	"github.com/google/renameio/v2"
)

// replaceFile writes a file that only its owner can read. It replaces an existing one at once.
func replaceFile(file string, content []byte) error {
	w, err := renameio.TempFile(filepath.Dir(file), file)
	if err != nil {
		return err
	}
	defer func() { _ = w.Cleanup() }()
	if _, err := w.Write(content); err != nil {
		return err
	}
	return w.CloseAtomicallyReplace()
}
