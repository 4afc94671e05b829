package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

const adviceOnDamage = "if the file is corrupt, move it aside and restore a backup; " +
	"without one, holds are lost and installed nodes that are powered off count as new"

// advice returns what to do about an error with a state file. If only rights or a writable disk are missing, the state is
// sound. Then the usual advice would do harm: without this state, holds end and an installed machine
// that is off counts as new (I2, I11).
func advice(path string, err error, usual string) string {
	switch {
	case errors.Is(err, syscall.EROFS):
		return "its file system is read-only: keep the state, look for disk errors in the kernel's log, and mount it read-write"
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return "its file system is full: keep the state, and free up space there"
	case !errors.Is(err, fs.ErrPermission):
		return usual
	}
	folder := filepath.Dir(path)
	if _, err := os.Stat(folder); errors.Is(err, fs.ErrNotExist) {
		return "this user has no permission to create it: run this command once with sudo, and you will own the directory"
	}
	return fmt.Sprintf("this user has no permission to access it: run this command with sudo, or as the owner of %s", folder)
}
