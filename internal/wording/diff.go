package wording

import (
	"os"

	"github.com/aymanbagabas/go-udiff"
)

// UsualContext is how many unchanged lines diff -u shows around a change.
const UsualContext = udiff.DefaultContextLines

// Diff returns the change of a file in the format of diff -u. An empty text means that there is no such file.
func Diff(path, before, after string, contextLines int) string {
	nameOf := func(text string) string {
		if text == "" {
			return os.DevNull
		}

		return path
	}

	edits := udiff.Lines(before, after)
	diff, _ := udiff.ToUnified(nameOf(before), nameOf(after), before, edits, contextLines) // the edits are of that text

	return diff
}
