package session

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Screen shows the events of a run, either on a board, or as lines with a heartbeat between them. The
// zero value shows nothing.
type Screen struct {
	Mu        sync.Mutex
	Board     *board.Board // nil unless a board is shown
	heartbeat *heartbeat   // nil unless events are shown as lines
	// progress is the terminal that has a line of progress on it. It is nil if there is none.
	progress *os.File
}

// clearProgress removes the line of progress, which will be written again later. The caller holds the
// lock.
func (s *Screen) clearProgress() {
	if s.progress != nil {
		_, _ = s.progress.WriteString(clearLine)
		s.progress = nil
	}
}

// withoutProgress removes the line of progress and calls write.
func (s *Screen) withoutProgress(write func()) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.clearProgress()
	write()
}

// shows takes an event. It returns true if a board shows the event, so that no line is needed.
func (s *Screen) shows(e store.Event) bool {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.Board != nil {
		if s.Board.Send(e); e.Node == "" && e.Run != "" { // such as a bootstrap step, which has no row
			s.Board.Log(e.Message)
		} else if e.Health != "" {
			s.Board.Log(strings.TrimSuffix(e.Subject()+" "+e.Message+": "+e.Error, ": "))
		}
		return true
	}
	if s.heartbeat != nil {
		s.heartbeat.note(e)
	}
	return false
}

func (s *Screen) set(b *board.Board, h *heartbeat) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.Board, s.heartbeat = b, h
}

// logLines writes the lines of the log. While there is a board, the board shows them, because lines
// written to the terminal would destroy it.
type logLines struct{ *App }

// Write implements io.Writer.
func (l logLines) Write(text []byte) (int, error) {
	l.Screen.Mu.Lock()
	defer l.Screen.Mu.Unlock()
	if l.Screen.Board == nil {
		l.Screen.clearProgress()
		return l.ErrOut.Write(text)
	}
	for line := range bytes.Lines(text) {
		l.Screen.Board.Log(string(bytes.TrimRight(line, "\n")))
	}
	if TerminalOf(l.ErrOut) == nil { // standard error is a file, so the lines cannot destroy the board
		return l.ErrOut.Write(text)
	}
	return len(text), nil
}

// View describes a run for the screen.
type View struct {
	Title string
	Began time.Time
	Nodes []board.Node
	// Events are the earlier events of the nodes.
	Events []store.Event
	// Lookup finds more facts of a node. It may be nil.
	Lookup func(ctx context.Context, cluster, node string) ([]board.Fact, error)
	// Own is true if this process does the work. Then the work continues without a display, and Ctrl-C
	// ends it. Otherwise the person only watches.
	Own bool
}

// Showing calls work and shows its events, on a board if the terminal can show one. The result of the
// work does not depend on the display.
func (s *Session) Showing(ctx context.Context, v View, work func(context.Context) error) error {
	if v.Own {
		defer OutliveTerminal()()
	}
	switch {
	case s.AsJSON:
		return work(ctx)
	case s.boardable():
		return s.onBoard(ctx, v, work)
	}
	fleet := board.NewFleet(v.Nodes)
	return s.inLines(ctx, newHeartbeat(v.Began, time.Now, fleet.Apply, func() string { return fleet.Sentence(time.Now()) }), work)
}

// inLines calls work and shows its events as lines. If there are none for a while, it says that the work
// continues.
func (s *Session) inLines(ctx context.Context, h *heartbeat, work func(context.Context) error) error {
	s.Screen.set(nil, h)
	defer s.Screen.set(nil, nil)
	defer s.startHeartbeat(ctx, h)()
	if s.progressTerminal() == nil {
		return work(ctx)
	}
	var err error
	s.Meanwhile(h.text, func() { err = work(ctx) })
	return err
}

// startHeartbeat prints the lines of a heartbeat until stop is called.
func (s *Session) startHeartbeat(ctx context.Context, h *heartbeat) (stop func()) {
	return InBackground(ctx, func(ctx context.Context) {
		ticker := time.NewTicker(time.Second)
		defer ticker.Stop()
		h.beat(ctx, ticker.C, s.line)
	})
}

// InBackground calls work in a goroutine. stop ends the context of work, and waits until it has returned.
func InBackground(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var working sync.WaitGroup
	working.Go(func() { work(ctx) })
	return func() {
		cancel()
		working.Wait()
	}
}

// line prints a line between those of events.
func (s *Session) line(text string) {
	s.telling.Lock()
	defer s.telling.Unlock()
	s.Screen.withoutProgress(func() { Say(s.Out, "%s\n", text) })
}

// display is a board on a terminal, with everything that must end with it.
type display struct {
	*Session
	View
	board *board.Board
	guard *guard
	ended chan struct{}
	lines func() // stops the lines that are printed instead of the board; nil if there are none
	stop  context.CancelFunc
}

// closeTimeout is how long the terminal may take to show the end of a board. The process must end even
// if the terminal accepts nothing.
const closeTimeout = 5 * time.Second

func (s *Session) onBoard(ctx context.Context, v View, work func(context.Context) error) error {
	working, stop := context.WithCancel(ctx)
	defer stop()
	d := &display{Session: s, View: v, ended: make(chan struct{}), stop: stop}
	d.guard = startGuard(ctx, TerminalOf(s.Out), s.Log)
	d.board = board.New(d.options())
	s.Screen.set(d.board, nil)
	defer context.AfterFunc(ctx, d.board.Finishing)()
	go d.run(context.WithoutCancel(ctx))
	defer d.close() // even if work panics
	return work(working)
}

func (d *display) options() board.Options {
	o := board.Options{
		Title: d.Title, Began: d.Began, Nodes: d.Nodes, Events: d.Events, Lookup: d.Lookup, Out: TerminalOf(d.Out), Environ: os.Environ(), Now: time.Now,
		Color: AllowsColor(), ASCII: !speaksUTF8(),
	}
	if in := TerminalOf(d.In); in != nil {
		o.In = in
	}
	if d.Own {
		o.Interrupt = d.stop
	}
	return o
}

// run shows the board until it ends. If it ends before the work does, the work continues with lines.
func (d *display) run(ctx context.Context) {
	defer close(d.ended)
	end, err := d.board.Run(ctx)
	switch {
	case end == board.Closed:
		return
	case !d.Own:
		d.removeBoard(nil)
		d.stop() // the person has stopped watching
	case end == board.Interrupted:
		d.guard.release()
		endAtOnce()
	default:
		d.guard.release()
		h := newHeartbeat(d.Began, time.Now, d.board.Send, d.board.Sentence)
		d.removeBoard(h)
		d.lines = d.startHeartbeat(ctx, h)
	}
	if err != nil {
		d.Log.Warn("the board exited, but the work continues", "error", err)
	}
}

// close ends the board and restores the terminal.
func (d *display) close() {
	d.board.Close()
	select {
	case <-d.ended:
		if d.lines != nil {
			d.lines()
		}
		d.guard.release()
	case <-time.After(closeTimeout):
		d.guard.restore()
	}
	d.removeBoard(nil)
}

// removeBoard removes the board from the screen, and prints the log that it has shown.
func (d *display) removeBoard(h *heartbeat) {
	d.Screen.Mu.Lock()
	defer d.Screen.Mu.Unlock()
	up := d.Screen.Board != nil
	d.Screen.Board, d.Screen.heartbeat = nil, h
	if !up || TerminalOf(d.ErrOut) == nil {
		return // the log was written to standard error already
	}
	lines, older := d.board.Lines()
	if older > 0 {
		Say(d.ErrOut, "(%d older log lines omitted: 2>FILE keeps all)\n", older)
	}
	for _, l := range lines {
		Say(d.ErrOut, "%s\n", l)
	}
}

var _ io.Writer = logLines{}

// Tell shows an event: as data with -o json or yaml, otherwise on the board or as a short line.
func (s *Session) Tell(e store.Event) {
	s.telling.Lock()
	defer s.telling.Unlock()
	if s.AsJSON {
		_ = s.printItem(e) // the work on machines continues without a reader
		return
	}
	if s.Screen.shows(e) {
		return
	}
	text := e.Message
	if e.Error != "" {
		text += ": " + e.Error
	}
	s.Screen.withoutProgress(func() {
		Say(s.Out, "%s  %-16s %-12s %s\n", e.Time.Local().Format(time.TimeOnly), cmp.Or(e.Node, e.Cluster), cmp.Or(e.Health, e.State), indented(text))
	})
}

// About shows the state of the work on the board, if there is one.
func (s *Screen) About(work board.Source) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.Board != nil {
		s.Board.About(work)
	}
}
