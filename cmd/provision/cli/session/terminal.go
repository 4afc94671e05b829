package session

import (
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/internal/wording"
)

// TerminalOf returns the terminal behind a reader or writer, or nil if there is none.
func TerminalOf(stream any) *os.File {
	if w, clean := stream.(*wording.EscapingWriter); clean {
		stream = w.Behind()
	}
	if w, places := stream.(*placingWriter); places {
		stream = w.to
	}
	if w, checks := stream.(*checkedWriter); checks {
		stream = w.to
	}
	if f, isFile := stream.(*os.File); isFile && IsTerminal(f) {
		return f
	}
	return nil
}

// boardable returns true if the output is a terminal that can show the board.
func (a *App) boardable() bool {
	out := TerminalOf(a.Out)
	return out != nil && !a.Flags.NoTUI && os.Getenv("CI") == "" && AbleTerm(os.Getenv("TERM")) && inForeground(out)
}

// AbleTerm reports whether a terminal with this value of TERM understands escape sequences.
func AbleTerm(term string) bool { return term != "" && term != "dumb" }

// AllowsColor follows no-color.org.
func AllowsColor() bool { return os.Getenv("NO_COLOR") == "" }

// inForeground returns true if this process may change the terminal. The system stops a background process
// that tries to.
func inForeground(terminal *os.File) bool {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

// speaksUTF8 returns true if the locale uses UTF-8.
func speaksUTF8() bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if locale := strings.ToLower(os.Getenv(name)); locale != "" {
			return strings.Contains(locale, "utf-8") || strings.Contains(locale, "utf8")
		}
	}
	return false
}

// OutliveTerminal lets this process continue when its terminal or the reader of its output has gone, so that
// it completes its work on machines.
func OutliveTerminal() (end func()) {
	gone := make(chan os.Signal, 1) // nobody reads it, but the signals do not end the process any more
	signal.Notify(gone, syscall.SIGHUP, syscall.SIGPIPE)
	return func() { signal.Stop(gone) }
}

// endAtOnce kills this process, as a second Ctrl-C does without a board.
func endAtOnce() {
	signal.Reset(os.Interrupt)
	_ = syscall.Kill(os.Getpid(), syscall.SIGINT)
}
