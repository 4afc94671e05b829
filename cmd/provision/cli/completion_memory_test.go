package cli

import (
	"bytes"
	"io"
	"runtime"
	"testing"
	"weak"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

// The fleet tests run thousands of commands in one process.
func TestAFinishedCommandIsGarbageCollected(t *testing.T) {
	t.Parallel()
	out := new(bytes.Buffer)
	kept := weak.Make(out)
	if status := Run(t.Context(), []string{"version"}, session.Caller{Out: out, ErrOut: io.Discard}); status != session.ExitDone {
		t.Fatalf("status %d", status)
	}
	// A sync.Pool keeps its items for one more cycle.
	for range 3 {
		runtime.GC()
	}
	if kept.Value() != nil {
		t.Error("the command's output is still referenced")
	}
}
