package bmc

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/talos-provision/provision/bmc/internal/ipmi"
)

const (
	// activateTimeout is all that a boot waits for the console.
	activateTimeout = 2 * time.Second
	// A recording keeps its last tapeSize bytes, and shows its last tapeLines lines of at most tapeWidth bytes.
	tapeSize, tapeLines, tapeWidth = 32 << 10, 25, 400
)

// RecordConsole records the machine's serial console for LastWords until stop is called, also after
// Close. Only IPMI has one. The recording shares the session of the Pool (I10), and never takes the
// console from somebody else. If there is no recording, LastWords says why.
func (c *Client) RecordConsole(ctx context.Context) (stop func()) {
	from, can := c.driver.(lan)
	if !can || c.closed.Load() {
		return func() {}
	}
	c.at.mu.Lock()
	c.users++
	c.at.mu.Unlock()
	own := &Client{account: c.account, cfg: c.cfg, endpoint: c.endpoint, log: c.log}
	r := &recorder{lan: lan{Client: own, to: from.to}, tape: new(tape)}
	own.driver = r.lan
	c.tape.Store(r.tape)

	life, end := context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancel := context.WithTimeout(ctx, activateTimeout)
	defer cancel()
	if err := r.tend(ctx, life); err != nil {
		r.tape.note("the serial console was not recorded: " + err.Error())
	} else {
		r.running.Go(func() { r.keepAlive(life) })
	}
	return sync.OnceFunc(func() {
		end()
		r.running.Wait()
		r.free(context.WithoutCancel(life))
	})
}

// recorder holds the serial console.
type recorder struct {
	lan
	tape    *tape
	running sync.WaitGroup
	holder  *ipmi.Session // the session that asked for the console; protected by the gate
	barred  bool          // a login as administrator has failed; protected by the gate
}

// tend keeps the session alive, and asks for the console once in each session.
func (r *recorder) tend(ctx, life context.Context) error {
	return r.inSession(ctx, func(s *ipmi.Session) error {
		if s == r.holder {
			_, err := r.once().Powered(ctx)
			return err
		}
		if err := r.activate(ctx); err != nil {
			return err
		}
		s = r.lanSession
		r.holder = s
		r.running.Go(func() {
			if err := s.Listen(life, r.tape); errors.Is(err, ipmi.ErrTaken) {
				r.tape.note("the recording ended: " + err.Error())
			}
		})
		return nil
	})
}

// once returns the commands without retries. The caller must hold the gate and have a session.
func (r *recorder) once() ipmi.BMC {
	s := r.lanSession
	return func(ctx context.Context, c ipmi.Command) ([]byte, error) { return r.command(ctx, s, c) }
}

// activate requests the console. An iDRAC may reserve it for administrators (IPMISOL.1.MinPrivilege), so
// the session is raised to that level if the user has it and no level is configured.
func (r *recorder) activate(ctx context.Context) error {
	err := r.once().ActivateSerial(ctx)
	if !ipmi.Forbidden(err) || r.to.Level != 0 || r.barred || !r.once().MayAdminister(ctx) {
		return err
	}
	raised := r.to
	raised.Level = ipmi.Administrator
	if err := r.reopen(ctx, raised); err != nil {
		r.barred = true // the next command logs in as an operator again
		return err
	}
	return r.once().ActivateSerial(ctx)
}

func (r *recorder) keepAlive(life context.Context) {
	for sleep(life, ipmi.KeepAlive) == nil {
		if err := r.tend(life, life); err != nil {
			r.log.DebugContext(life, "the serial console is currently not being recorded", "reason", err)
		}
	}
}

// free gives the console back by ending its session. Other clients then log in again.
func (r *recorder) free(ctx context.Context) {
	waiting, cancel := context.WithTimeout(ctx, r.cfg.Timeouts.Logout)
	defer cancel()
	if r.acquire(waiting) == nil {
		if r.lanSession == r.holder {
			_ = r.logout(waiting) // it cannot fail
		}
		r.release()
	}
	_ = r.Close(ctx) // a BMC ends a forgotten session within a minute
}

// lastWords returns the end of the recording, without the password (I9).
func (c lan) lastWords(context.Context) []string {
	if t := c.tape.Load(); t != nil {
		return t.lines(c.secrets.scrub)
	}
	return nil
}

// LastWords returns what the machine said last: the last lines of RecordConsole, as plain text. They
// may contain the kernel's command line. With Redfish, they are the boot progress, the event log
// of the last hour, and the active faults.
func (c *Client) LastWords(ctx context.Context) []string {
	if l, can := c.driver.(lan); can {
		return l.lastWords(ctx)
	}
	return c.describeLastBoot(ctx)
}

// tape is the end of a serial output.
type tape struct {
	mu    sync.Mutex
	bytes []byte
}

// Write drops whole lines from the beginning, so that no part of a secret is left without its name.
func (t *tape) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bytes = append(t.bytes, p...); len(t.bytes) > tapeSize {
		kept := t.bytes[len(t.bytes)-tapeSize/2:]
		t.bytes = append(t.bytes[:0], kept[max(0, bytes.IndexAny(kept, "\r\n\x1b")):]...)
	}
	return len(p), nil
}

func (t *tape) note(text string) { _, _ = t.Write([]byte("\n(" + text + ")\n")) } // it cannot fail

var (
	// Firmware begins a line by moving the cursor. All other codes of a terminal (ECMA-48) are dropped.
	cursorMoves   = regexp.MustCompile(`\x1b\[[0-9;]*[Hf]`)
	terminalCodes = regexp.MustCompile(`\x1b(\[[0-?]*[ -/]*[@-~]?|\][^\a\x1b\n]*\a?|[ -/]*[0-~])`)
)

// lines returns the last lines as plain text, without empty ones and repetitions.
func (t *tape) lines(scrub func(string) string) []string {
	t.mu.Lock()
	text := strings.ToValidUTF8(string(t.bytes), "")
	t.mu.Unlock()
	text = terminalCodes.ReplaceAllString(cursorMoves.ReplaceAllString(text, "\n"), "")
	var lines []string
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line = oneLine(scrub(strings.Map(visible, line)), tapeWidth)
		if line != "" && (lines == nil || line != lines[len(lines)-1]) {
			lines = append(lines, line)
		}
	}
	return lines[max(0, len(lines)-tapeLines):]
}

func visible(r rune) rune {
	if r != '\t' && !unicode.IsPrint(r) {
		return -1
	}
	return r
}
