package session

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"
)

// followCommands print until they are interrupted, so they have nothing left to do without their output.
var followCommands = []string{"events", "watch"}

// checkedWriter is standard output. It keeps the first error, because a job must go on without its reader, and most
// text is printed without a check.
type checkedWriter struct {
	to     io.Writer
	failed atomic.Pointer[StatusError]
	// interrupt ends the command at that error, if onlyFollows is set.
	interrupt   func()
	onlyFollows atomic.Bool
}

func (w *checkedWriter) Write(text []byte) (int, error) {
	n, err := w.to.Write(text)
	if err == nil {
		return n, nil
	}

	w.failed.CompareAndSwap(nil, &StatusError{ExitFailed, "the output is incomplete: " + err.Error()})
	if w.onlyFollows.Load() {
		w.interrupt()
	}

	return n, w.failed.Load()
}

func (w *checkedWriter) noteCommand(path string) {
	w.onlyFollows.Store(slices.Contains(followCommands, path))
}

// finish prints how a command has ended, and returns its exit status. Lost output is a failure, unless there is another one.
func finish(a *App, err error) int {
	failed := a.Stdout.failed.Load()
	if failed == nil {
		return a.ExitStatus(err)
	}

	if err == nil || errors.Is(err, failed) || a.Stdout.onlyFollows.Load() {
		return a.ExitStatus(failed)
	}

	Say(a.ErrOut, "provision: %v\n", failed)

	return a.ExitStatus(err)
}

// PrintDocument writes a file that another program reads. It is only escaped on a terminal.
func PrintDocument(a *App, content []byte) error {
	var to io.Writer = &a.Stdout
	if TerminalOf(a.Out) != nil {
		to = a.Out
	}

	_, err := to.Write(content)

	return err
}
