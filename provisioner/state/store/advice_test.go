package store

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"
)

func TestI11AnIntactStateThatCannotBeOpenedIsNotToBeMovedAside(t *testing.T) {
	t.Parallel()

	const usual = "move it aside"
	path := filepath.Join(t.TempDir(), "state.db")

	causes := map[string]error{}
	for _, cause := range []error{syscall.EACCES, syscall.EROFS, syscall.ENOSPC, ErrDamaged} {
		causes[advice(path, &fs.PathError{Op: "open", Path: path, Err: cause}, usual)] = cause
	}

	if len(causes) != 4 || causes[usual] != ErrDamaged { //nolint:errorlint // it is the value from the list
		t.Errorf("each cause needs advice of its own: %q", causes)
	}
}
