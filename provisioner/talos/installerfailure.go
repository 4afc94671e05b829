package talos

import (
	"context"
	"regexp"
	"strings"
)

// userLine is a line that a program has written to the kernel log.
var userLine = regexp.MustCompile(`^user: +\w+: \[[^\]]*\]: (.+)`)

// installerExit is how Talos reports a failed installer, also in a first installation (RunInstallerContainer in
// internal/pkg/install/install.go). A controller's log escapes the quotes.
var installerExit = regexp.MustCompile(`task \\?"upgrade\\?" failed: exit code`)

// installerLog collects the installer's output, which is in the kernel log without Talos' prefix.
type installerLog struct {
	// lines are those of the newest attempt.
	lines    []string
	exited   bool
	failures int
}

func (l *installerLog) add(line string) {
	match := userLine.FindStringSubmatch(strings.TrimSpace(line))
	switch {
	case match == nil:
	case !strings.HasPrefix(match[1], talosMark):
		if l.exited {
			l.lines = nil
		}
		l.exited = false
		l.lines = append(l.lines, match[1])
	case !l.exited && installerExit.MatchString(line):
		l.exited = true
		l.failures++
	}
}

// InstallerFailure returns the last lines of the installer of a node that runs from memory, or "" unless its newest attempt
// has failed. failures counts the failed attempts in the kernel log.
func (a Admin) InstallerFailure(ctx context.Context, host string) (output string, failures int, err error) {
	var log installerLog
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		err := readDmesg(ctx, c, host, func(piece string) {
			for line := range strings.Lines(piece) {
				log.add(line)
			}
		})
		if err != nil || !log.exited {
			return err
		}
		const quoted = 3
		redacted := installerLines{redact: redactorFor(ctx, c, "")}
		for _, line := range log.lines {
			redacted.write(withoutArguments(line) + "\n")
		}
		output = strings.Join(redacted.kept[max(0, len(redacted.kept)-quoted):], " | ")
		return nil
	})
	return output, log.failures, err
}
