package session

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"golang.org/x/term"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// IsTerminal is false for a pipe or a file.
func IsTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// CheckOutput returns an error for a value of -o that the command does not have. A command without a
// result accepts the shared ones, so that a script can give them to every command.
func (a *App) CheckOutput() error {
	formats := a.Rule.Formats
	if formats == nil {
		formats = SharedFormats
	}
	if !slices.Contains(formats, a.Flags.Output) {
		return UsageError("-o %s: must be %s", a.Flags.Output, Alternatives(formats))
	}
	return nil
}

// PrintsData reports whether the output is for programs. JSON and YAML have the same content.
func (a *App) PrintsData() bool { return a.Flags.Output == "json" || a.Flags.Output == "yaml" }

// PrintsMarkdown reports whether Markdown takes the place of a table.
func (a *App) PrintsMarkdown() bool { return a.Flags.Output == "markdown" }

// Alternatives returns two or more words as "a, b or c".
func Alternatives(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// Say writes text for a person. It ignores errors, because the work on machines continues without a terminal.
func Say(w io.Writer, format string, args ...any) { _ = Tell(w, format, args...) }

// Tell writes text for a person and returns an error if that fails. Each argument is written on one line,
// whatever it contains, unless its type may have several.
func Tell(w io.Writer, format string, args ...any) error {
	told := make([]any, len(args))
	for i, arg := range args {
		told[i] = argument{arg}
	}
	_, err := fmt.Fprintf(w, format, told...)
	return err
}

// SayList writes a heading and below it one line for each item.
func SayList(w io.Writer, heading string, items []string) {
	Say(w, "%s:\n", heading)
	for _, item := range items {
		Say(w, "  %s\n", item)
	}
}

// Lines is a text that may have several lines.
type Lines string

// indented returns an error that may have several lines, such as a table. It indents those after the first,
// so that a text from a machine cannot pass for a line of this program.
func indented(text string) Lines { return Lines(strings.ReplaceAll(text, "\n", "\n    ")) }

// argument is a value to print. It may come from a machine, a file or a commit.
type argument struct{ any }

// Format implements fmt.Formatter.
func (v argument) Format(state fmt.State, verb rune) {
	fit := wording.EscapeLine
	switch v.any.(type) {
	case Lines, finding.Finding:
		fit = wording.EscapeLines
	}
	_, _ = io.WriteString(state, fit(fmt.Sprintf(fmt.FormatString(state, verb), v.any)))
}

// PrintJSON writes a value as JSON, or as YAML for -o yaml.
func (a *App) PrintJSON(value any) error {
	if a.Flags.Output == "yaml" {
		return a.printYAML("", value)
	}
	encoder := json.NewEncoder(a.Out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// printItem writes a value of a stream: as a line of JSON, or as a document of YAML for -o yaml.
func (a *App) printItem(value any) error {
	if a.Flags.Output == "yaml" {
		return a.printYAML("---\n", value)
	}
	line, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return Tell(a.Out, "%s\n", line)
}

func (a *App) printYAML(mark string, value any) error {
	text, err := wording.EscapeYAML(value)
	if err != nil {
		return err
	}
	_, err = io.WriteString(a.Out, mark+string(text))
	return err
}

// Table writes aligned rows below a heading.
func Table(w io.Writer, heading []string, rows [][]string) error {
	return BareTable(w, append([][]string{heading}, rows...))
}

// TableOf writes an aligned row for each item, below a heading.
func TableOf[T any](w io.Writer, heading []string, items []T, row func(T) []string) error {
	rows := make([][]string, 0, len(items))
	for _, item := range items {
		rows = append(rows, row(item))
	}
	return Table(w, heading, rows)
}

// BareTable writes aligned rows.
func BareTable(w io.Writer, rows [][]string) error {
	t := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = wording.EscapeLine(cell)
		}
		if _, err := fmt.Fprintln(t, strings.TrimRight(strings.Join(cells, "\t"), "\t")); err != nil {
			return err
		}
	}
	return t.Flush()
}

// Logger returns a logger that writes to standard error, because programs read standard output.
func (a *App) Logger() (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(a.Flags.LogLevel)); err != nil {
		return nil, UsageError("--log-level %s: must be debug, info, warn or error", a.Flags.LogLevel)
	}
	return slog.New(slog.NewTextHandler(logLines{a}, &slog.HandlerOptions{Level: level})), nil
}
