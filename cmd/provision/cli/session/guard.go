package session

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/internal/system"
)

// guard is a small process that restores the terminal if this process ends without doing so, because of a panic
// or a signal.
type guard struct {
	pipe *os.File // the guard reads the settings of the terminal from it, and then the end
	cmd  *exec.Cmd
	once sync.Once
}

const (
	// GuardCommandName is the argument with which the program starts itself as the guard of a terminal.
	GuardCommandName = "guard-terminal"
	// guardDone is sent to the guard if it has nothing to restore.
	guardDone = "\x00done"
	// guardTimeout is how long the guard may take to end.
	guardTimeout = 2 * time.Second
	// maxCrash limits how much of a crash report the guard reads at once, in bytes.
	maxCrash = 64 << 10
)

// startGuard starts the guard of a terminal, which restores its present settings. After an error, it returns a
// nil guard, which does nothing, because the board works without one.
func startGuard(ctx context.Context, terminal *os.File, log *slog.Logger) *guard {
	g, err := newGuard(ctx, terminal)
	if err != nil {
		log.Debug("the terminal cannot be restored automatically: run `reset` if it is garbled after a crash", "error", err)
		return nil
	}
	return g
}

func newGuard(ctx context.Context, terminal *os.File) (*guard, error) {
	state, err := unix.IoctlGetTermios(int(terminal.Fd()), system.GetTermios)
	if err != nil {
		return nil, err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = read.Close() }()
	cmd := exec.CommandContext(context.WithoutCancel(ctx), program, GuardCommandName)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = read, terminal, os.Stderr
	err = cmd.Start()
	if err == nil {
		err = errors.Join(json.NewEncoder(write).Encode(state), debug.SetCrashOutput(write, debug.CrashOptions{}))
	}
	g := &guard{pipe: write, cmd: cmd}
	if err != nil {
		_ = write.Close()
		return nil, err
	}
	return g, nil
}

// release ends the guard without restoring the terminal.
func (g *guard) release() { g.end(guardDone) }

// restore lets the guard restore the terminal.
func (g *guard) restore() { g.end("") }

func (g *guard) end(message string) {
	if g == nil {
		return
	}
	g.once.Do(func() {
		_, _ = io.WriteString(g.pipe, message)
		_ = debug.SetCrashOutput(nil, debug.CrashOptions{})
		_ = g.pipe.Close()
		kill := time.AfterFunc(guardTimeout, func() { _ = g.cmd.Process.Kill() })
		defer kill.Stop()
		_ = g.cmd.Wait()
	})
}

// GuardCommand returns the hidden command that restores the terminal after a job with a board was killed.
func GuardCommand(a *App) *cobra.Command {
	return &cobra.Command{
		Use:    GuardCommandName,
		Short:  "Restore the terminal when a job with a board is killed (internal)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			// The guard must outlive the guarded process, whatever ends that.
			signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGTSTP, syscall.SIGTTOU, syscall.SIGPIPE)
			return watchOver(a.In, TerminalOf(a.Out), a.ErrOut)
		},
	}
}

// resetSequence makes a terminal leave the modes that the board uses: synchronised output, alternate screen,
// hidden cursor, bracketed paste, reported keys, and colours.
const resetSequence = "\x1b[?2026l\x1b[<1u\x1b[>4m\x1b[?1049l\x1b[?2004l\x1b[?2027l\x1b[?25h\x1b[0m\r"

// watchOver waits until the guarded process ends, and then restores the terminal if that has not done so. The
// guarded process writes to in.
func watchOver(in io.Reader, terminal *os.File, errOut io.Writer) error {
	pipe := bufio.NewReader(in)
	first, err := pipe.ReadBytes('\n')
	if err != nil || terminal == nil {
		return nil //nolint:nilerr // the guarded process ended before it sent the settings
	}
	var state unix.Termios
	if err := json.Unmarshal(first, &state); err != nil {
		return err
	}
	last := readSome(pipe)
	if string(last) == guardDone {
		return nil
	}
	_, err = io.WriteString(terminal, resetSequence)
	err = errors.Join(err, unix.IoctlSetTermios(int(terminal.Fd()), system.SetTermios, &state))
	if len(last) > 0 && TerminalOf(errOut) != nil {
		// The beginning of the crash report was on the board's screen, which is gone. The crashing process
		// itself prints the rest on the present screen.
		_, _ = errOut.Write(append(last, readSome(pipe)...))
	}
	_, _ = io.Copy(io.Discard, pipe) // the process writes its whole report only while somebody reads
	return err
}

// readSome waits until there is something to read, or until the end, and returns it.
func readSome(pipe *bufio.Reader) []byte {
	text := make([]byte, maxCrash)
	n, _ := pipe.Read(text)
	return text[:n]
}
