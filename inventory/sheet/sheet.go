// Package sheet reads machines from a table that a spreadsheet has saved. It accepts the usual
// separators, encodings and headings.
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
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	utf "golang.org/x/text/encoding/unicode"
)

// Table is the content of a file.
type Table struct {
	Rows []Row
	// Ignored are headings that belong to no field of an inventory. Secret are headings of
	// passwords.
	Ignored, Secret []string
}

// Row is one machine.
type Row struct {
	Line int // of the file, from 1
	// Values are the cells by the path of their field, such as bmc.address. The hostname is in
	// "name".
	Values map[string]string
}

const (
	// MaxBytes limits the size of a table. This is enough for about 50,000 machines.
	MaxBytes = 8 << 20
	// headingWithin is how many rows are searched for the headings, because there may be titles
	// above them.
	headingWithin = 20
)

// Read reads a table. The error names the line, or says what is wrong with the whole table.
func Read(raw []byte) (Table, error) {
	text, err := decode(raw)
	if err != nil {
		return Table{}, err
	}
	rows, heading, columns := bestReading(text)
	if heading < 0 {
		return Table{}, errors.New("no row has headings that are known: name the columns like name, ip, mac, serial, bmc")
	}
	if broken := rows[len(rows)-1].broken; broken != nil {
		return Table{}, fmt.Errorf("%w: correct the quotes there, or save the table again", broken)
	}
	t := Table{}
	for i, name := range rows[heading].cells {
		switch {
		case strings.TrimSpace(name) == "" || columns[i] != "":
		case secret.MatchString(name):
			t.Secret = append(t.Secret, name)
		default:
			t.Ignored = append(t.Ignored, name)
		}
	}
	for _, r := range rows[heading+1:] {
		row, err := r.machine(columns)
		if err != nil {
			return Table{}, fmt.Errorf("line %d: %w", r.line, err)
		}
		if len(row.Values) > 0 {
			t.Rows = append(t.Rows, row)
		}
	}
	if len(t.Rows) == 0 {
		return Table{}, errors.New("no machine is below its headings: fill it in, and save it again")
	}
	return t, nil
}

var secret = regexp.MustCompile(`(?i)pass(word|wd|phrase)?\b|passw|\bpw\b|secret`)

// decode converts the text of a file from UTF-8, UTF-16 or the encoding of Windows.
func decode(raw []byte) (string, error) {
	switch {
	case len(raw) > MaxBytes:
		return "", fmt.Errorf("it has %d bytes, and %d are read: split it", len(raw), MaxBytes)
	case bytes.HasPrefix(raw, []byte("PK\x03\x04")), bytes.HasPrefix(raw, []byte{0xd0, 0xcf, 0x11, 0xe0}):
		return "", errors.New("it is a workbook: save its sheet as CSV, and import that")
	}
	from := utf.UTF8BOM
	switch half := bytes.Count(raw, []byte{0}) > len(raw)/4; {
	case bytes.HasPrefix(raw, []byte{0xff, 0xfe}), bytes.HasPrefix(raw, []byte{0xfe, 0xff}), half:
		from = utf.UTF16(utf.LittleEndian, utf.UseBOM)
		if half && raw[0] != 0xff && raw[0] != 0xfe {
			from = utf.UTF16(utf.LittleEndian, utf.IgnoreBOM)
		}
	case !utf8.Valid(raw):
		from = charmap.Windows1252
	}
	text, err := from.NewDecoder().Bytes(raw)
	if err != nil {
		return "", fmt.Errorf("its text cannot be read: %w; save it as CSV in UTF-8", err)
	}
	if !bytes.ContainsRune(text, '\n') { // spreadsheets on a Mac can end lines so
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return string(text), nil
}

type record struct {
	line   int
	cells  []string
	broken error // why the rows after this one cannot be read
}

// bestReading splits the text with the separator that gives the most known headings.
func bestReading(text string) (rows []record, heading int, columns []string) {
	heading = -1
	known := 0
	for _, separator := range []rune{',', ';', '\t', '|'} {
		split := records(text, separator)
		for i, r := range split[:min(len(split), headingWithin)] {
			fields := make([]string, len(r.cells))
			n := 0
			for j, cell := range r.cells {
				if fields[j] = fieldOf(cell); fields[j] != "" && !slices.Contains(fields[:j], fields[j]) {
					n++
				} else {
					fields[j] = ""
				}
			}
			if n > known {
				rows, heading, columns, known = split, i, fields, n
			}
		}
	}
	return rows, heading, columns
}

// records returns the rows that are not empty. If a row cannot be read, it is the last one. A quote
// inside of a cell is text, as in 19". One that begins a cell must be closed at its end (RFC 4180,
// section 2), or else the cell would swallow its neighbours, and passwords among them.
func records(text string, separator rune) []record {
	reader := csv.NewReader(strings.NewReader(text))
	reader.Comma, reader.FieldsPerRecord, reader.LazyQuotes = separator, -1, true
	closed := regexp.MustCompile(`^"(?:[^"]|"")*"(?:` + regexp.QuoteMeta(string(separator)) + `|\r?\n|\r?$)`)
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
				return append(all, record{cells: cells, broken: fmt.Errorf("line %d: a cell begins with a quote, and does not end with one", line)})
			}
		}
		if line, _ := reader.FieldPos(0); slices.ContainsFunc(cells, func(c string) bool { return strings.TrimSpace(c) != "" }) {
			all = append(all, record{line: line, cells: cells})
		}
	}
}

// nothing are words that mean an empty cell.
var nothing = map[string]bool{"": true, "-": true, "–": true, "n/a": true, "na": true, "none": true, "null": true, "nil": true, "tbd": true, "?": true}

// rounded matches a long number of which a spreadsheet has kept only the first digits.
var rounded = regexp.MustCompile(`^\d([.,]\d+)?[eE]\+\d+$`)

func (r record) machine(columns []string) (Row, error) {
	row := Row{Line: r.line, Values: map[string]string{}}
	for i, cell := range r.cells {
		if i >= len(columns) || columns[i] == "" {
			continue
		}
		value := strings.TrimFunc(cell, func(c rune) bool { return unicode.IsSpace(c) || !unicode.IsPrint(c) })
		if nothing[strings.ToLower(value)] {
			continue
		}
		if strings.Contains(value, "\n") { // two stray quotes can enclose other rows
			return row, fmt.Errorf("%s has several lines: correct the quotes there, or write it on one line", columns[i])
		}
		if rounded.MatchString(value) {
			return row, fmt.Errorf("%s is %q: the spreadsheet has rounded it; make the column one of text, enter the value again, and save", columns[i], value)
		}
		row.Values[columns[i]] = value
	}
	row.tidy()
	return row, nil
}

var separatedMAC = regexp.MustCompile(`^[0-9A-Fa-f]{2}([^0-9A-Fa-f]?[0-9A-Fa-f]{2}){5}$`)

// tidy converts values to the form of an inventory.
func (r Row) tidy() {
	if name, found := r.Values["name"]; found {
		r.Values["name"] = strings.ToLower(name)
	}
	if address, bits, found := strings.Cut(r.Values["ip"], "/"); found {
		r.Values["ip"] = address
		if r.Values["netmask"] == "" {
			r.Values["netmask"] = bits
		}
	}
	if mac := r.Values["mac"]; separatedMAC.MatchString(mac) {
		digits := strings.Map(func(c rune) rune {
			if unicode.Is(unicode.ASCII_Hex_Digit, c) {
				return unicode.ToLower(c)
			}
			return -1
		}, mac)
		pairs := make([]string, 0, 6)
		for pair := range slices.Chunk([]byte(digits), 2) {
			pairs = append(pairs, string(pair))
		}
		r.Values["mac"] = strings.Join(pairs, ":")
	}
}
