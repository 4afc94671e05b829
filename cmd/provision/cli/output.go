package cli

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

func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// checkOutput returns an error for a value of -o that the command does not have. A command without a
// result accepts the shared ones, so that a script can give them to every command.
func (a *app) checkOutput() error {
	formats := a.rule.formats
	if formats == nil {
		formats = sharedFormats
	}
	if !slices.Contains(formats, a.flags.output) {
		return usageError("-o %s: must be %s", a.flags.output, alternatives(formats))
	}
	return nil
}

// printsData reports whether the output is for programs. JSON and YAML have the same content.
func (a *app) printsData() bool { return a.flags.output == "json" || a.flags.output == "yaml" }

// printsMarkdown reports whether Markdown takes the place of a table.
func (a *app) printsMarkdown() bool { return a.flags.output == "markdown" }

// alternatives returns two or more words as "a, b or c".
func alternatives(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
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

// sayList writes a heading and below it one line for each item.
func sayList(w io.Writer, heading string, items []string) {
	say(w, "%s:\n", heading)
	for _, item := range items {
		say(w, "  %s\n", item)
	}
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
	fit := wording.EscapeLine
	switch v.any.(type) {
	case lines, finding.Finding:
		fit = wording.EscapeLines
	}
	_, _ = io.WriteString(state, fit(fmt.Sprintf(fmt.FormatString(state, verb), v.any)))
}

// printJSON writes a value as JSON, or as YAML for -o yaml.
func (a *app) printJSON(value any) error {
	if a.flags.output == "yaml" {
		return a.printYAML("", value)
	}
	encoder := json.NewEncoder(a.out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// printItem writes a value of a stream: as a line of JSON, or as a document of YAML for -o yaml.
func (a *app) printItem(value any) error {
	if a.flags.output == "yaml" {
		return a.printYAML("---\n", value)
	}
	line, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return tell(a.out, "%s\n", line)
}

func (a *app) printYAML(mark string, value any) error {
	text, err := wording.EscapeYAML(value)
	if err != nil {
		return err
	}
	_, err = io.WriteString(a.out, mark+string(text))
	return err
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
			cells[i] = wording.EscapeLine(cell)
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
		return nil, usageError("--log-level %s: must be debug, info, warn or error", a.flags.logLevel)
	}
	return slog.New(slog.NewTextHandler(logLines{a}, &slog.HandlerOptions{Level: level})), nil
}
