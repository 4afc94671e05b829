// Package board shows a run on a terminal while it lasts. Each node has a row, which says in words what
// is wrong, and opens more details. The package displays what it is sent, and decides nothing about
// machines.
package board

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// Options say what a board shows and where. Out and Now are required.
type Options struct {
	// Title says what is shown, such as the run and its cluster.
	Title string
	// Began is when the run began. If it is zero, the time of New is used.
	Began time.Time
	// Nodes are the first rows. Events add more.
	Nodes []Node
	// Events are the earlier events of Nodes.
	Events []store.Event
	// Out is the terminal, and In is where keys are read. If In is nil, there are no keys.
	Out io.Writer
	In  io.Reader
	// Environ is the environment in the form of os.Environ. TERM and other variables in it describe
	// the terminal.
	Environ []string
	// Color allows colours. ASCII allows only ASCII characters.
	Color, ASCII bool
	// Interrupt is called at the first Ctrl-C. The board then shows how the work ends.
	// If it is nil, Ctrl-C ends the display.
	Interrupt func()
	// Lookup finds more facts when a person opens a node. It may be nil.
	Lookup func(ctx context.Context, cluster, node string) ([]Fact, error)
	// Now is the time of day.
	Now func() time.Time
	// Width and Height are the size if Out is not a terminal.
	Width, Height int
}

// End says why a display ended.
type End int

// The reasons for the end of a display.
const (
	Closed      End = iota // Close was called, or the context ended
	Left                   // the person closed the display
	Interrupted            // Ctrl-C was pressed, for the second time if there is an Interrupt
	Lost                   // the terminal is gone or unsuitable; Run returns an error that says more
)

// Board shows a run on a terminal. It is safe for concurrent use, but Run may be called only once. Send
// and Log never wait for the terminal.
type Board struct {
	o       Options
	mu      sync.Mutex
	model   *model
	closing bool
	asked   bool // Ctrl-C was pressed
	end     End
	drawn   frame
}

// frame is the text that was drawn last. It is drawn again only if its key has changed.
type frame struct {
	content string
	key     frameKey
}

type frameKey struct {
	version, changes uint64
	second           int64
}

// fps is how often the screen may be written in a second. Changes in between are drawn together.
const fps = 10

// New makes a board. It shows nothing before Run.
func New(o Options) *Board {
	return &Board{o: o, model: newModel(o)}
}

// Send shows an event.
func (b *Board) Send(e store.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.model.fleet.Apply(e)
}

// Hold shows who holds which nodes, by ID. It replaces all earlier holds.
func (b *Board) Hold(held map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.model.fleet.Hold(held)
}

// Usual shows how long nodes usually stay in their states, by ID. It replaces all earlier values.
func (b *Board) Usual(usual map[string]Usual) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.model.fleet.Usual(usual)
}

// Source describes the work that a person watches, and the connection to the daemon that reports it.
type Source struct {
	// Title and Began are as in Options. Zero values change nothing.
	Title string
	Began time.Time
	// Progress says how far the work has come. It may be empty.
	Progress string
	// Ended is when the work ended, and How says how. They are zero while it continues.
	Ended time.Time
	How   string
	// Silent is since when there has been no answer. It is zero while there are answers.
	Silent time.Time
}

// About shows the state of the work. When the work has ended or nobody reports it, the clocks of the
// board stop.
func (b *Board) About(s Source) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.model.about(s) {
		b.drawn.content = ""
	}
}

// Log shows a line that belongs to no node.
func (b *Board) Log(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.model.addLog(line)
}

// Finishing shows that the work is about to end.
func (b *Board) Finishing() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.model.finishing = true
	b.drawn.content = ""
}

// Close lets Run draw the last changes and return.
func (b *Board) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closing = true
}

// Sentence returns the states of all nodes in one line.
func (b *Board) Sentence() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.model.fleet.Sentence(b.o.Now())
}

// Run shows the board until Close is called, the person closes it, or ctx ends. Then it restores the
// terminal.
func (b *Board) Run(ctx context.Context) (End, error) {
	options := []tea.ProgramOption{
		tea.WithContext(ctx), tea.WithOutput(b.o.Out), tea.WithInput(b.o.In), tea.WithEnvironment(b.o.Environ),
		tea.WithFPS(fps), tea.WithoutSignalHandler(),
	}
	if b.o.Width > 0 {
		options = append(options, tea.WithWindowSize(b.o.Width, b.o.Height))
	}
	_, err := tea.NewProgram(program{b}, options...).Run()
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		return Closed, nil
	case err != nil && !errors.Is(err, tea.ErrInterrupted):
		return Lost, fmt.Errorf("show the board on the terminal: %w; use --no-tui for plain output", err)
	}
	return b.end, nil
}

// program implements tea.Model, the interface of the terminal library.
type program struct{ b *Board }

type tick struct{}

func nextTick() tea.Cmd {
	return tea.Tick(time.Second/fps, func(time.Time) tea.Msg { return tick{} })
}

// Init implements tea.Model.
func (p program) Init() tea.Cmd { return nextTick() }

// Update implements tea.Model.
func (p program) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	b := p.b
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ticks := msg.(tick); ticks {
		if b.closing {
			return p, tea.Quit
		}
		return p, nextTick()
	}
	b.drawn.content = ""
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		b.model.resize(msg.Width, msg.Height)
	case tea.PasteMsg:
		if b.model.typing {
			b.model.typed(msg.Content)
		}
	case tea.KeyPressMsg:
		return p, b.perform(b.model.press(msg))
	case lookupResult:
		b.model.addFacts(msg)
	}
	return p, nil
}

// perform carries out the action of a key.
func (b *Board) perform(w action) tea.Cmd {
	switch w {
	case actionLeave:
		b.end = Left
		return tea.Quit
	case actionInterrupt:
		if b.o.Interrupt == nil || b.asked {
			b.end = Interrupted
			return tea.Quit
		}
		b.asked = true
		b.model.finishing = true
		b.model.notice = "stopping at a resumable point; press Ctrl-C again to exit immediately"
		b.o.Interrupt()
	case actionRedraw:
		return tea.ClearScreen
	case actionSuspend:
		if b.o.Interrupt == nil {
			return tea.Suspend
		}
		b.model.notice = "not stopped: booting machines need this process. q leaves the board, and the run continues"
	case actionLookup:
		return b.lookup(b.model.node())
	case actionNone:
	}
	return nil
}

// lookupResult has the facts that Options.Lookup has found.
type lookupResult struct {
	cluster, node string
	facts         []Fact
	err           error
}

// lookupTimeout is how long the search for the facts of one node may take.
const lookupTimeout = 5 * time.Second

func (b *Board) lookup(r *row) tea.Cmd {
	if b.o.Lookup == nil || r == nil {
		return nil
	}
	f := lookupResult{cluster: r.Cluster, node: r.Name}
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		f.facts, f.err = b.o.Lookup(ctx, f.cluster, f.node)
		return f
	}
}

// View implements tea.Model.
func (p program) View() tea.View {
	b := p.b
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.o.Now()
	key := frameKey{b.model.fleet.version, uint64(b.model.logged), now.Unix()}
	if b.drawn.content == "" || b.drawn.key != key {
		b.drawn = frame{b.model.view(now), key}
	}
	v := tea.NewView(b.drawn.content)
	v.AltScreen = true
	if m := b.model; m.typing {
		v.Cursor = tea.NewCursor(min(1+width(m.filter), m.width-1), m.height-1)
	}
	return v
}

// Lines returns the newest lines of the log, and the number of older lines, which are no longer kept.
func (b *Board) Lines() (lines []string, older int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.model.log), b.model.logged - len(b.model.log)
}
