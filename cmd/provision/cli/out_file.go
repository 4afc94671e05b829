package cli

import (
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// resolveOut returns the file that a command may replace for the value of --out. Root could replace /dev/null or the link
// /dev/stdout, and replacing any link would leave its target stale.
func resolveOut(file string) (string, error) {
	switch {
	case file == "-", !exists(file):
		return file, nil
	case !isRegular(file):
		return "", usageError("%s is not a regular file, and would be replaced by one: name a file with --out, or redirect standard output", file)
	}

	if _, err := os.Readlink(file); err == nil {
		return filepath.EvalSymlinks(file)
	}

	return file, nil
}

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
