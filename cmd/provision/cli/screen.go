package cli

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// screen shows the events of a run, either on a board, or as lines with a heartbeat between them. The
// zero value shows nothing.
type screen struct {
	mu        sync.Mutex
	board     *board.Board // nil unless a board is shown
	heartbeat *heartbeat   // nil unless events are shown as lines
	// progress is the terminal that has a line of progress on it. It is nil if there is none.
	progress *os.File
}

// clearProgress removes the line of progress, which will be written again later. The caller holds the
// lock.
func (s *screen) clearProgress() {
	if s.progress != nil {
		_, _ = s.progress.WriteString(clearLine)
		s.progress = nil
	}
}

// withoutProgress removes the line of progress and calls write.
func (s *screen) withoutProgress(write func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clearProgress()
	write()
}

// shows takes an event. It returns true if a board shows the event, so that no line is needed.
func (s *screen) shows(e store.Event) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.board != nil {
		if s.board.Send(e); e.Node == "" && e.Run != "" { // such as a bootstrap step, which has no row
			s.board.Log(e.Message)
		} else if e.Health != "" {
			s.board.Log(strings.TrimSuffix(e.Subject()+" "+e.Message+": "+e.Error, ": "))
		}
		return true
	}
	if s.heartbeat != nil {
		s.heartbeat.note(e)
	}
	return false
}

func (s *screen) set(b *board.Board, h *heartbeat) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.board, s.heartbeat = b, h
}

// logLines writes the lines of the log. While there is a board, the board shows them, because lines
// written to the terminal would destroy it.
type logLines struct{ *app }

// Write implements io.Writer.
func (l logLines) Write(text []byte) (int, error) {
	l.screen.mu.Lock()
	defer l.screen.mu.Unlock()
	if l.screen.board == nil {
		l.screen.clearProgress()
		return l.errOut.Write(text)
	}
	for line := range bytes.Lines(text) {
		l.screen.board.Log(string(bytes.TrimRight(line, "\n")))
	}
	if terminalOf(l.errOut) == nil { // standard error is a file, so the lines cannot destroy the board
		return l.errOut.Write(text)
	}
	return len(text), nil
}

// view describes a run for the screen.
type view struct {
	title string
	began time.Time
	nodes []board.Node
	// events are the earlier events of the nodes.
	events []store.Event
	// lookup finds more facts of a node. It may be nil.
	lookup func(ctx context.Context, cluster, node string) ([]board.Fact, error)
	// own is true if this process does the work. Then the work continues without a display, and Ctrl-C
	// ends it. Otherwise the person only watches.
	own bool
}

// showing calls work and shows its events, on a board if the terminal can show one. The result of the
// work does not depend on the display.
func (s *session) showing(ctx context.Context, v view, work func(context.Context) error) error {
	if v.own {
		defer outliveTerminal()()
	}
	switch {
	case s.asJSON:
		return work(ctx)
	case s.boardable():
		return s.onBoard(ctx, v, work)
	}
	fleet := board.NewFleet(v.nodes)
	return s.inLines(ctx, newHeartbeat(v.began, time.Now, fleet.Apply, func() string { return fleet.Sentence(time.Now()) }), work)
}

// inLines calls work and shows its events as lines. If there are none for a while, it says that the work
// continues.
func (s *session) inLines(ctx context.Context, h *heartbeat, work func(context.Context) error) error {
	s.screen.set(nil, h)
	defer s.screen.set(nil, nil)
	defer s.startHeartbeat(ctx, h)()
	if s.progressTerminal() == nil {
		return work(ctx)
	}
	var err error
	s.meanwhile(h.text, func() { err = work(ctx) })
	return err
}

// startHeartbeat prints the lines of a heartbeat until stop is called.
func (s *session) startHeartbeat(ctx context.Context, h *heartbeat) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) {
		ticker := time.NewTicker(time.Second)
		defer ticker.Stop()
		h.beat(ctx, ticker.C, s.line)
	})
}

// inBackground calls work in a goroutine. stop ends the context of work, and waits until it has returned.
func inBackground(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var working sync.WaitGroup
	working.Go(func() { work(ctx) })
	return func() {
		cancel()
		working.Wait()
	}
}

// line prints a line between those of events.
func (s *session) line(text string) {
	s.telling.Lock()
	defer s.telling.Unlock()
	s.screen.withoutProgress(func() { say(s.out, "%s\n", text) })
}

// display is a board on a terminal, with everything that must end with it.
type display struct {
	*session
	view
	board *board.Board
	guard *guard
	ended chan struct{}
	lines func() // stops the lines that are printed instead of the board; nil if there are none
	stop  context.CancelFunc
}

// closeTimeout is how long the terminal may take to show the end of a board. The process must end even
// if the terminal accepts nothing.
const closeTimeout = 5 * time.Second

func (s *session) onBoard(ctx context.Context, v view, work func(context.Context) error) error {
	working, stop := context.WithCancel(ctx)
	defer stop()
	d := &display{session: s, view: v, ended: make(chan struct{}), stop: stop}
	d.guard = startGuard(ctx, terminalOf(s.out), s.log)
	d.board = board.New(d.options())
	s.screen.set(d.board, nil)
	defer context.AfterFunc(ctx, d.board.Finishing)()
	go d.run(context.WithoutCancel(ctx))
	defer d.close() // even if work panics
	return work(working)
}

func (d *display) options() board.Options {
	o := board.Options{
		Title: d.title, Began: d.began, Nodes: d.nodes, Events: d.events, Lookup: d.lookup, Out: terminalOf(d.out), Environ: os.Environ(), Now: time.Now,
		Color: allowsColor(), ASCII: !speaksUTF8(),
	}
	if in := terminalOf(d.in); in != nil {
		o.In = in
	}
	if d.own {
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
	case !d.own:
		d.removeBoard(nil)
		d.stop() // the person has stopped watching
	case end == board.Interrupted:
		d.guard.release()
		endAtOnce()
	default:
		d.guard.release()
		h := newHeartbeat(d.began, time.Now, d.board.Send, d.board.Sentence)
		d.removeBoard(h)
		d.lines = d.startHeartbeat(ctx, h)
	}
	if err != nil {
		d.log.Warn("the board exited, but the work continues", "error", err)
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
	d.screen.mu.Lock()
	defer d.screen.mu.Unlock()
	up := d.screen.board != nil
	d.screen.board, d.screen.heartbeat = nil, h
	if !up || terminalOf(d.errOut) == nil {
		return // the log was written to standard error already
	}
	lines, older := d.board.Lines()
	if older > 0 {
		say(d.errOut, "(%d older log lines omitted: 2>FILE keeps all)\n", older)
	}
	for _, l := range lines {
		say(d.errOut, "%s\n", l)
	}
}

var _ io.Writer = logLines{}
