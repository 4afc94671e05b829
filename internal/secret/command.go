package secret

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
	"unicode"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/internal/system"
)

// commandPrefix begins a value of the inventory that is a command instead of a path.
const commandPrefix = "exec:"

// IsCommand reports whether a value of the inventory is a command.
func IsCommand(written string) bool { return strings.HasPrefix(written, commandPrefix) }

// Words splits a command at white space outside of quotes. No shell reads it, so nothing else has a meaning.
func Words(written string) ([]string, error) {
	var words []string
	var quote rune
	within := false
	for _, r := range strings.TrimPrefix(written, commandPrefix) {
		if quote == 0 && unicode.IsSpace(r) {
			within = false
			continue
		}
		if !within {
			words, within = append(words, ""), true
		}
		switch {
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote != 0 && r == quote:
			quote = 0
		default:
			words[len(words)-1] += string(r)
		}
	}
	switch {
	case quote != 0:
		return nil, errors.New("the command has an unclosed quote")
	case len(words) == 0 || words[0] == "":
		return nil, errors.New("the command names no program")
	}
	return words, nil
}

// Command is a program that prints a secret.
type Command struct {
	Words []string
	// Dir is where it runs. Empty means the working directory.
	Dir   string
	Stdin []byte
	// Env has variables in addition to those of this process, as NAME=value.
	Env []string
	// Timeout limits it, because a secret store that does not answer must not block the whole fleet.
	Timeout time.Duration
}

// maxOutput is a little more than Talos takes as a machine config.
const maxOutput = 5 << 20

// ErrTooLong means that a program was ended, because its output exceeded the limit.
var ErrTooLong = errors.New("it printed more than 5 MiB, and was killed")

// exitError is the end of a program with another status than 0.
type exitError struct {
	program string
	status  int
}

func (e exitError) Error() string {
	return fmt.Sprintf("%s: exited with status %d: run it manually to see why", e.program, e.status)
}

// Run returns the standard output. Standard error is discarded, and errors do not contain the arguments,
// because both may contain secrets (I9).
func (c Command) Run(ctx context.Context) ([]byte, error) {
	timed, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	output := bounded{end: cancel}
	command := system.Command(timed, c.Words)
	command.Dir, command.Stdout = c.Dir, &output
	if c.Env != nil {
		command.Env = append(command.Environ(), c.Env...)
	}
	if c.Stdin != nil {
		command.Stdin = bytes.NewReader(c.Stdin)
	}
	err := command.Run()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s: %w", c.Words[0], ctx.Err())
	case output.exceeded:
		return nil, fmt.Errorf("%s: %w: run it manually to see why", c.Words[0], ErrTooLong)
	case timed.Err() != nil:
		return nil, fmt.Errorf("%s timed out after %v: run it manually to see why", c.Words[0], c.Timeout)
	case errors.As(err, &exit):
		return nil, exitError{c.Words[0], exit.ExitCode()}
	case errors.Is(err, exec.ErrWaitDelay):
		return nil, fmt.Errorf("%s left a process behind that keeps its output open, so the output may be incomplete: redirect that process's output to /dev/null", c.Words[0])
	case err != nil:
		return nil, fmt.Errorf("%s: %w: use a program that is installed here", c.Words[0], err)
	}
	return output.kept.Bytes(), nil
}

// bounded ends its program at the limit, because a part of a patch may be a valid patch.
type bounded struct {
	kept     bytes.Buffer
	end      func()
	exceeded bool
}

func (b *bounded) Write(p []byte) (int, error) {
	if b.kept.Len()+len(p) > maxOutput {
		b.exceeded = true
		b.end()
		return 0, ErrTooLong
	}
	return b.kept.Write(p)
}

// outputs are kept briefly: all nodes of one plan share a call, and the next plan sees a changed secret.
var outputs = memo.Table[string]{Keep: 30 * time.Second, KeepFailure: keepFailure, Size: memo.PerNode}

// Output returns what a command prints in a folder. Its errors are an ErrUnavailable, except for ErrTooLong.
func Output(ctx context.Context, dir string, words []string) ([]byte, error) {
	text, err := outputs.Get(memo.KeyOf(append([]string{dir}, words...)...), func() (string, error) {
		output, err := Command{Words: words, Dir: dir, Timeout: timeout}.Run(ctx)
		return string(output), err
	})
	if errors.Is(err, ErrTooLong) {
		return nil, fmt.Errorf("the command %w", err)
	} else if err != nil {
		return nil, unavailable{fmt.Errorf("the command %w", err)}
	}
	return []byte(text), nil
}
