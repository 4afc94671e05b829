package custom

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/inventory/program"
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
	command := program.Command(ctx, p)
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
	// maxOutput is how many bytes of a program's output are kept, and maxLines how many lines an error contains.
	maxOutput = 4 << 10
	maxLines  = 5
)

// tail keeps the end of what is written to it.
type tail struct{ kept []byte }

// Write accepts everything, because an error would stop the program.
func (t *tail) Write(p []byte) (int, error) {
	t.kept = append(t.kept, p...)
	t.kept = t.kept[max(len(t.kept)-maxOutput, 0):]
	return len(p), nil
}

// lastLines returns the last lines for the end of an error.
func (t *tail) lastLines() string {
	lines := strings.FieldsFunc(string(bytes.ToValidUTF8(t.kept, nil)), func(r rune) bool { return r == '\n' || r == '\r' })
	if len(lines) == 0 {
		return ""
	}
	return ": " + strings.Join(lines[max(len(lines)-maxLines, 0):], "; ")
}
