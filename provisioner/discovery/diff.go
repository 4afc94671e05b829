package discovery

import (
	"os"

	"github.com/aymanbagabas/go-udiff"
)

// Diff returns the change of a file in the format of diff -u. An empty before means a new file.
func Diff(name string, before, after []byte) string {
	oldName := name
	if len(before) == 0 {
		oldName = os.DevNull
	}

	return udiff.Unified(oldName, name, string(before), string(after))
}
