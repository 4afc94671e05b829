// Package sheet reads machines from a table that a spreadsheet has saved. It accepts the usual
// separators and headings.
package sheet

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Table is the content of a file.
type Table struct {
	Rows []Row
	// Ignored are headings that belong to no field of an inventory. Secret are headings of
	// passwords.
	Ignored, Secret []string
	// Columns are those that were read. Rivals were left out, because another column gives their field.
	Columns, Rivals []Column
	Skipped         []Skipped
	Warnings        []Warning
}

// Options say what a table cannot say itself. Case, spaces and punctuation in headings do not matter.
type Options struct {
	// Columns gives the field for a heading, in place of the usual one. "" leaves the column out.
	Columns map[string]string
	// Where chooses the rows that have one of the given values below each of the headings.
	Where map[string][]string
}

const (
	// MaxBytes limits the size of a table. This is enough for about 50,000 machines.
	MaxBytes = 8 << 20
	// maxRows is half of the files that an inventory may have. Short rows reach it long before MaxBytes.
	maxRows = 50_000
	// headingWithin is how many rows are searched for the headings, because there may be titles
	// above them.
	headingWithin = 20
)

// read reads a table without options.
func read(raw []byte) (Table, error) { return Options{}.Read(raw) }

// Read reads a table. The error names the line, or says what is wrong with the whole table.
func (o Options) Read(raw []byte) (Table, error) {
	text, err := decode(raw)
	if err != nil {
		return Table{}, err
	}
	rows, columns := bestReading(text, o.Columns)
	if rows == nil {
		return Table{}, errors.New("no row has known headings: use column names such as name, ip, mac, serial, bmc")
	}
	if broken := rows[len(rows)-1].broken; broken != nil {
		return Table{}, fmt.Errorf("%w: fix the quotes there, or save the table again", broken)
	}
	if err := o.check(columns); err != nil {
		return Table{}, err
	}
	assign(columns, rows[1:])
	var t Table
	t.describe(columns)
	for _, r := range rows[1:] {
		if err := t.add(r, columns, o); err != nil {
			return Table{}, err
		}
		if len(t.Rows) > maxRows {
			return Table{}, fmt.Errorf("line %d: it has more than %d machines, which is the limit: split it", r.line, maxRows)
		}
	}
	switch {
	case len(t.Rows) > 0:
		return t, nil
	case len(t.Skipped) > 0:
		return Table{}, fmt.Errorf("no row is a machine: line %d is skipped because %s; fill it in, and save it again", t.Skipped[0].Line, t.Skipped[0].Reason)
	case len(o.Where) > 0 && len(rows) > 1:
		return Table{}, errors.New("no row matches the filter: spell the values as in the table")
	}
	return Table{}, errors.New("it has no machines below its headings: fill it in, and save it again")
}

// undecoded stands for bytes of another encoding. They only matter in a cell that is used.
const undecoded = "\ufffd"

// decode converts the text of a file from UTF-8, or from UTF-16 with a byte order mark.
func decode(raw []byte) (string, error) {
	switch {
	case len(raw) > MaxBytes:
		return "", fmt.Errorf("it has %d bytes, the limit is %d: split it", len(raw), MaxBytes)
	case bytes.HasPrefix(raw, []byte("PK\x03\x04")), bytes.HasPrefix(raw, []byte{0xd0, 0xcf, 0x11, 0xe0}):
		return "", errors.New("it is a workbook: save its sheet as CSV, and import that")
	}

	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), raw)
	if err != nil || bytes.IndexByte(decoded, 0) >= 0 {
		return "", errors.New("it is neither UTF-8 text nor UTF-16 with a byte order mark: save it as CSV in UTF-8")
	}

	text := strings.ToValidUTF8(string(decoded), undecoded)

	// Spreadsheets on a Mac can end rows with a carriage return, and lines within a cell with a line feed.
	return strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n").Replace(text), nil
}

type record struct {
	line   int
	cells  []string
	broken error // why the rows after this one cannot be read
}

// bestReading splits the text with the separator that gives the most known headings. The rows begin
// with that of the headings.
func bestReading(text string, named map[string]string) (rows []record, columns []column) {
	known := 0
	for _, separator := range []rune{',', ';', '\t', '|'} {
		split := records(text, separator)
		for i, r := range split[:min(len(split), headingWithin)] {
			if these := columnsOf(r, named); countFields(these) > known {
				rows, columns, known = split[i:], these, countFields(these)
			}
		}
	}
	return rows, columns
}

// records returns the rows that are not empty. If a row cannot be read, it is the last one. A quote
// inside of a cell is text, as in 19". One that begins a cell must be closed at its end (RFC 4180,
// section 2), or else the cell would swallow its neighbours, and passwords among them.
func records(text string, separator rune) []record {
	reader := csv.NewReader(strings.NewReader(text))
	reader.Comma, reader.FieldsPerRecord, reader.LazyQuotes = separator, -1, true
	closed := regexp.MustCompile(`^"(?:[^"]|"")*"(?:` + regexp.QuoteMeta(string(separator)) + `|\n|$)`)
	starts := []int{0} // of the lines
	for line := range strings.Lines(text) {
		starts = append(starts, starts[len(starts)-1]+len(line))
	}
	var all []record
	for {
		cells, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			return append(all, record{broken: err})
		}
		for i := range cells {
			line, column := reader.FieldPos(i)
			if rest := text[min(starts[line-1]+column-1, len(text)):]; strings.HasPrefix(rest, `"`) && !closed.MatchString(rest) {
				return append(all, record{cells: cells, broken: fmt.Errorf("line %d: a cell starts with a quote but does not end with one", line)})
			}
		}
		if line, _ := reader.FieldPos(0); slices.ContainsFunc(cells, func(c string) bool { return strings.TrimSpace(c) != "" }) {
			all = append(all, record{line: line, cells: cells})
		}
	}
}
