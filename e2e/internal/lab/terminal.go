package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/charmbracelet/x/ansi"
	"golang.org/x/sys/unix"
)

// prompt matches a last line that waits for an answer.
var prompt = regexp.MustCompile(`(\?|\?.*[):]|\]) $`)

// Type enters a line at the user's terminal, and returns what the terminal showed. The function
// answer gets each question and returns what the user types before Enter. The test ends if the
// command fails, asks a question twice, or takes longer than the limit.
func (l *Lab) Type(line string, limit time.Duration, answer func(question string) string) string {
	l.t.Helper()
	keyboard, terminal := l.openTerminal()
	defer func() { _ = keyboard.Close() }()
	cmd := exec.CommandContext(l.t.Context(), "ip", "netns", "exec", "host",
		"setpriv", "--reuid=ada", "--regid=ada", "--init-groups", "bash", "-c", line)
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = Folder, terminal, terminal, terminal
	cmd.Env = []string{"HOME=" + home, "USER=ada", "PATH=" + Bin + ":/usr/local/bin:/usr/bin:/bin", "TERM=xterm", "LANG=C.UTF-8", "PROVISION_IPXE_FROM=/run/lab/ipxe"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	start := time.Now()
	l.check(cmd.Start())
	l.check(terminal.Close())
	l.check(keyboard.SetDeadline(start.Add(limit)))
	shown, err := converse(keyboard, answer)
	if err == nil {
		err = cmd.Wait()
	}
	const logged = 6000 // a board that redraws itself writes much more
	l.t.Logf("$ %s (%s)\n%s", line, time.Since(start).Round(100*time.Millisecond), shown[max(0, len(shown)-logged):])
	if err != nil {
		l.t.Fatalf("%s: %v", line, err)
	}
	return shown
}

// converse answers questions until the command has closed its terminal.
func converse(keyboard *os.File, answer func(string) string) (shown string, err error) {
	var screen strings.Builder
	asked := map[string]bool{}
	buffer := make([]byte, 32<<10)
	for err == nil {
		var n int
		n, err = keyboard.Read(buffer)
		screen.Write(buffer[:n])
		last := screen.String()[strings.LastIndexByte(screen.String(), '\n')+1:]
		switch {
		case err != nil, strings.ContainsRune(last, ansi.ESC), !prompt.MatchString(last):
		case asked[last]:
			err = fmt.Errorf("the answer to %q was not accepted", last)
		default:
			asked[last] = true
			_, err = keyboard.WriteString(answer(last) + "\r")
		}
	}
	if errors.Is(err, syscall.EIO) {
		err = nil
	}
	return strings.ReplaceAll(ansi.Strip(screen.String()), "\r", ""), err
}

// openTerminal returns both ends of a pseudo terminal (pts(4)).
func (l *Lab) openTerminal() (keyboard, terminal *os.File) {
	l.t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	l.check(err)
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	l.check(err)
	l.check(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	l.check(unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 40, Col: 160}))
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	l.check(err)
	l.check(terminal.Chown(userID, userID))
	return os.NewFile(uintptr(fd), "keyboard"), terminal
}
