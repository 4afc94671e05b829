package hooks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/inventory/maintenance"
)

// hostProgram is a program on this host. It succeeds if its exit status is 0.
type hostProgram maintenance.Program

// check runs the program once for each node.
func (p hostProgram) check(ctx context.Context, s *Set, nodes []string) error {
	for _, node := range nodes {
		if err := p.run(ctx, s, node); err != nil {
			return err
		}
	}
	return nil
}

// run runs the program for a node, or for the whole upgrade if the name is empty.
func (p hostProgram) run(ctx context.Context, s *Set, node string) error {
	command := system.Command(ctx, p)
	command.Env = append(os.Environ(), environmentOf(s.Cluster, node)...)
	var output tail
	command.Stdout, command.Stderr = &output, &output
	err := command.Run()
	var exit *exec.ExitError
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay): // it ended with 0, and may have left a helper in the background
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s timed out%s", p[0], output.lastLines())
	case errors.As(err, &exit):
		return fmt.Errorf("%s exited with status %d%s", p[0], exit.ExitCode(), output.lastLines())
	}
	return fmt.Errorf("run a program: %w: specify one that is installed on this host", err)
}

// environmentOf returns the variables for programs and Jobs, as NAME=value.
func environmentOf(cluster, node string) []string {
	variables := []string{"PROVISION_CLUSTER=" + cluster}
	if node != "" {
		variables = append(variables, "PROVISION_NODE="+node)
	}
	return variables
}

const (
	// An error has at most maxOutput bytes and maxLines lines of a program's output.
	maxOutput = 4 << 10
	maxLines  = 5
	// maxKept is larger, because a secret is only recognised as a whole.
	maxKept = 64 << 10
	// shortestSecret is the length below which a value is in unrelated text by chance.
	shortestSecret = 6
)

// tail keeps the end of what is written to it.
type tail struct{ kept []byte }

// Write accepts everything, because an error would stop the program.
func (t *tail) Write(p []byte) (int, error) {
	t.kept = append(t.kept, p...)
	t.kept = t.kept[max(len(t.kept)-maxKept, 0):]
	return len(p), nil
}

// lastLines returns the last lines for the end of an error.
func (t *tail) lastLines() string {
	text := withoutEnvironment(string(t.kept), os.Environ())
	lines := strings.FieldsFunc(strings.ToValidUTF8(text[max(len(text)-maxOutput, 0):], ""), func(r rune) bool { return r == '\n' || r == '\r' })
	if len(lines) == 0 {
		return ""
	}
	return ": " + strings.Join(lines[max(len(lines)-maxLines, 0):], "; ")
}

// withoutEnvironment replaces the values of variables with their names (I9). A program gets its arguments from the inventory,
// which is public, but it inherits the passwords and keys of this process, and `sh -x` prints them.
func withoutEnvironment(text string, environment []string) string {
	var pairs [][2]string
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		if slices.Contains([]string{"USER", "LOGNAME", "HOSTNAME"}, name) || isFile(value) {
			continue
		}
		for line := range strings.Lines(value) {
			if line = strings.TrimSpace(line); len(line) >= shortestSecret {
				pairs = append(pairs, [2]string{line, "$" + name})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b [2]string) int { return len(b[0]) - len(a[0]) })
	for _, pair := range pairs {
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	return text
}

func isFile(value string) bool {
	if !filepath.IsAbs(value) {
		return false
	}
	_, err := os.Lstat(value)
	return err == nil
}
