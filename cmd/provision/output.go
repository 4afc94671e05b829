package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/cmd/provision/shown"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// json returns true for -o json, false for -o table, and an error for other values.
func (a *app) json() (bool, error) {
	switch a.flags.output {
	case "table":
		return false, nil
	case "json":
		return true, nil
	}
	return false, usageError("-o %s: it can be table or json", a.flags.output)
}

// say writes text for a person. It ignores errors, because the work on machines continues without a terminal.
func say(w io.Writer, format string, args ...any) { _ = tell(w, format, args...) }

// tell writes text for a person and returns an error if that fails. Each argument is written on one line,
// whatever it contains, unless its type may have several.
func tell(w io.Writer, format string, args ...any) error {
	told := make([]any, len(args))
	for i, arg := range args {
		told[i] = argument{arg}
	}
	_, err := fmt.Fprintf(w, format, told...)
	return err
}

// lines is a text that may have several lines.
type lines string

// indented returns an error that may have several lines, such as a table. It indents those after the first,
// so that a text from a machine cannot pass for a line of this program.
func indented(text string) lines { return lines(strings.ReplaceAll(text, "\n", "\n    ")) }

// argument is a value to print. It may come from a machine, a file or a commit.
type argument struct{ any }

// Format implements fmt.Formatter.
func (v argument) Format(state fmt.State, verb rune) {
	fit := shown.Line
	switch v.any.(type) {
	case lines, upgrade.Finding:
		fit = shown.Lines
	}
	_, _ = io.WriteString(state, fit(fmt.Sprintf(fmt.FormatString(state, verb), v.any)))
}

// printJSON writes a value as JSON, or as YAML for -o yaml.
func (a *app) printJSON(value any) error {
	if a.flags.yaml {
		text, err := yaml.Marshal(value)
		if err == nil {
			_, err = a.out.Write(text)
		}
		return err
	}
	encoder := json.NewEncoder(a.out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// takeOutput handles -o yaml, for which commands write the same document as for -o json.
func (a *app) takeOutput(c *cobra.Command) {
	if a.flags.output == "yaml" && slices.Contains(otherOutputs[pathBelow(c)], "yaml") {
		a.flags.yaml, a.flags.output = true, "json"
	}
}

// table writes aligned rows below a heading.
func table(w io.Writer, heading []string, rows [][]string) error {
	return bareTable(w, append([][]string{heading}, rows...))
}

// tableOf writes an aligned row for each item, below a heading.
func tableOf[T any](w io.Writer, heading []string, items []T, row func(T) []string) error {
	rows := make([][]string, 0, len(items))
	for _, item := range items {
		rows = append(rows, row(item))
	}
	return table(w, heading, rows)
}

// bareTable writes aligned rows.
func bareTable(w io.Writer, rows [][]string) error {
	t := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = shown.Line(cell)
		}
		if _, err := fmt.Fprintln(t, strings.TrimRight(strings.Join(cells, "\t"), "\t")); err != nil {
			return err
		}
	}
	return t.Flush()
}

// logger returns a logger that writes to standard error, because programs read standard output.
func (a *app) logger() (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(a.flags.logLevel)); err != nil {
		return nil, usageError("--log-level %s: it can be debug, info, warn or error", a.flags.logLevel)
	}
	return slog.New(slog.NewTextHandler(logLines{a}, &slog.HandlerOptions{Level: level})), nil
}
