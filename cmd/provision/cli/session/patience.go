package session

import (
	"math"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/internal/wording"
)

// The intervals at which a command tells that it still works. A line on a terminal is replaced every
// second. In a file every line stays, so the first one comes after three seconds, and the others at
// growing intervals.
const (
	terminalInterval = time.Second
	firstInterval    = 3 * time.Second
	longestInterval  = 30 * time.Second
)

// clearLine deletes the line with the cursor.
const clearLine = "\r\x1b[K"

// Meanwhile calls work, and tells its progress until it returns. text returns the progress in one line,
// or "" if there is nothing to tell.
func (a *App) Meanwhile(text func() string, work func()) {
	done := make(chan struct{})
	var telling sync.WaitGroup
	telling.Go(func() { a.tellProgress(done, text) })
	defer telling.Wait()
	defer close(done)
	work()
}

// tellProgress tells the progress until done is closed.
func (a *App) tellProgress(done <-chan struct{}, text func() string) {
	began := time.Now()
	intervals := wait.Backoff{Duration: firstInterval, Factor: 2, Steps: math.MaxInt, Cap: longestInterval}
	terminal := a.progressTerminal()
	if terminal != nil {
		intervals = wait.Backoff{Duration: terminalInterval}
		defer a.showProgress(terminal, "")
	}
	for {
		select {
		case <-done:
			return
		case <-time.After(intervals.Step()):
		}
		now := text()
		switch {
		case terminal != nil:
			a.showProgress(terminal, strings.TrimSpace(now+"  "+wording.Span(time.Since(began))))
		case now != "":
			a.Note("%s", now)
		}
	}
}

// progressTerminal returns the terminal on which a line of progress can be replaced. It returns nil if
// each line stays, as in a file.
func (a *App) progressTerminal() *os.File {
	terminal := TerminalOf(a.ErrOut)
	if terminal == nil || os.Getenv("CI") != "" || !AbleTerm(os.Getenv("TERM")) || !inForeground(terminal) {
		return nil
	}
	return terminal
}

// showProgress replaces the line of progress. An empty text removes it.
func (a *App) showProgress(terminal *os.File, text string) {
	a.Screen.Mu.Lock()
	defer a.Screen.Mu.Unlock()
	if width, _, err := term.GetSize(int(terminal.Fd())); err == nil && width > 1 {
		text = Cut(wording.EscapeLine(text), width-1)
	}
	a.Screen.progress = nil
	if text != "" {
		a.Screen.progress = terminal
	}
	_, _ = terminal.WriteString(clearLine + text) // the work continues if the terminal has gone
}

// Cut shortens a text to a width.
func Cut(text string, width int) string {
	if runes := []rune(text); len(runes) > width {
		return string(runes[:width-1]) + "…"
	}
	return text
}

// Note prints a line to standard error. If there is a line of progress, it replaces that.
func (a *App) Note(format string, args ...any) {
	a.Screen.withoutProgress(func() { Say(a.ErrOut, format+"\n", args...) })
}
