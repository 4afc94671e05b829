package session

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// While a board is shown, warnings appear on it. If the log does not go to a terminal, they are
// written to the log at once too.
func TestTheLogDoesNotTearTheBoard(t *testing.T) {
	t.Parallel()
	var errOut bytes.Buffer
	a := &App{ErrOut: &errOut, Flags: Flags{LogLevel: "warn"}}
	log, err := a.Logger()
	if err != nil {
		t.Fatal(err)
	}
	b := board.New(board.Options{Now: time.Now})
	log.Warn("before")
	a.Screen.set(b, nil)
	log.Warn("during")
	log.Log(t.Context(), slog.LevelDebug, "too little")
	if lines, _ := b.Lines(); len(lines) != 1 || !strings.Contains(lines[0], "msg=during") {
		t.Errorf("the board has %q", lines)
	}
	a.Screen.set(nil, nil)
	log.Warn("after")
	if n := strings.Count(errOut.String(), "\n"); n != 3 {
		t.Errorf("%d lines are in the log:\n%s", n, errOut.String())
	}
}

// An event goes to the board while there is one. Otherwise it is printed as a line.
func TestAnEventIsShownOnce(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	s := &Session{App: &App{Out: &out}}
	b := board.New(board.Options{Now: time.Now})
	s.Screen.set(b, nil)
	s.Tell(store.Event{Cluster: "demo", Node: "a", State: "Booting"})
	if out.Len() > 0 || !strings.HasPrefix(b.Sentence(), "1 Booting") {
		t.Errorf("with a board: the line %q, the board %q", out.String(), b.Sentence())
	}
	s.Screen.set(nil, nil)
	s.Tell(store.Event{Cluster: "demo", Node: "a", State: "Maintenance", Message: "up"})
	if !strings.Contains(out.String(), "Maintenance") || strings.Contains(b.Sentence(), "Maintenance") {
		t.Errorf("without a board: the line %q, the board %q", out.String(), b.Sentence())
	}
}

// A guard does nothing if it is told that all is well, or if it has no terminal.
func TestAGuardWithoutATerminalEnds(t *testing.T) {
	t.Parallel()
	for _, in := range []string{"", "{}\n", "{}\n" + guardDone, "{}\npanic: oh"} {
		var errOut bytes.Buffer
		if err := watchOver(strings.NewReader(in), nil, &errOut); err != nil || errOut.Len() > 0 {
			t.Errorf("after %q: %v, %q", in, err, errOut.String())
		}
	}
	var g *guard
	g.release() // there may be no guard
	if _, err := newGuard(context.Background(), os.Stdin); err == nil && TerminalOf(os.Stdin) == nil {
		t.Error("there is a guard for something that is no terminal")
	}
}
