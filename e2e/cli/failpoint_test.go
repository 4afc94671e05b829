package cli_test

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// failpointFile is an environment variable that names the file with an interruption, for a test binary that runs as provision.
const failpointFile = "TEST_FAILPOINT"

// interruption ends a job after one of its writes to the state.
type interruption struct {
	// Write counts from the creation of the file, beginning at 1.
	Write int
	// Signal goes to the process itself. Without one, Stop is run as a command.
	Signal syscall.Signal
	Stop   []string
}

// setFailpoint appends a byte to the file PATH.writes for each write, so that a test can count them.
func setFailpoint(path string) {
	var (
		mu    sync.Mutex
		count int
	)
	store.SetAfterStateWrite(func() {
		var at interruption
		text, err := os.ReadFile(path)
		if err != nil || json.Unmarshal(text, &at) != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		count++
		_ = os.WriteFile(path+".writes", make([]byte, count), 0o600) // the test misses the file
		switch {
		case count != at.Write:
		case at.Signal != 0:
			_ = syscall.Kill(os.Getpid(), at.Signal)
		default:
			go func() {
				cli.Run(context.Background(), at.Stop, session.Caller{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard})
				_ = os.WriteFile(path+".stopped", nil, 0o600)
			}()
		}
	})
}
