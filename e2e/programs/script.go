package programs

import (
	"os"
	"syscall"
)

// WriteScript writes a file that a test will execute. No process is started meanwhile, because it would
// inherit the open file for a moment, and Linux refuses to execute such a file ("text file busy").
func WriteScript(path, text string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, []byte(text), 0o700)
}
