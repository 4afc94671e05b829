// Command compose reads a compose file with the library of the container engines, and prints the result as JSON. It
// starts nothing.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "compose: name one compose file")
		os.Exit(2)
	}
	if err := show(os.Args[1]); err != nil {
		fmt.Fprintf(os.Stderr, "compose: %v\n", err)
		os.Exit(1)
	}
}

// parseRaw stands in for the format that Docker Compose adds to the library (docker/compose, cmd/compose/compose.go).
func parseRaw(r io.Reader, _ string, variables map[string]string, _ func(string) (string, bool)) error {
	text, err := io.ReadAll(r)
	for line := range strings.SplitSeq(string(text), "\n") {
		name, value, found := strings.Cut(line, "=")
		if found && !strings.HasPrefix(name, "#") {
			variables[name] = value
		}
	}
	return err
}

func show(file string) error {
	dotenv.RegisterFormat("raw", parseRaw)
	details := types.ConfigDetails{
		WorkingDir:  filepath.Dir(file),
		ConfigFiles: []types.ConfigFile{{Filename: file}},
		Environment: types.NewMapping(os.Environ()),
	}
	project, err := loader.LoadWithContext(context.Background(), details)
	if err != nil {
		return fmt.Errorf("load %s: %w", file, err)
	}
	raw, err := project.MarshalJSON()
	if err != nil {
		return fmt.Errorf("encode %s: %w", file, err)
	}
	_, err = os.Stdout.Write(raw)
	return err
}
