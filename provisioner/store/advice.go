package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// advice returns what to do about an error with a state file. If only rights are missing, the state is
// sound. Then the usual advice would do harm: without this state, holds end and an installed machine
// that is off counts as new (I2, I11).
func advice(path string, err error, usual string) string {
	if !errors.Is(err, fs.ErrPermission) {
		return usual
	}
	folder := filepath.Dir(path)
	if _, err := os.Stat(folder); errors.Is(err, fs.ErrNotExist) {
		return "this user may not create it: run this command once with sudo, and the folder is yours afterwards"
	}
	return fmt.Sprintf("this user lacks the rights for it: run this command with sudo, or as the owner of %s", folder)
}
