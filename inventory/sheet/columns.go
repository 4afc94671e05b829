package sheet

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Column is a heading with the field of the inventory that it stands for.
type Column struct {
	Heading string `json:"heading"`
	Field   string `json:"field"`
}

// column is a column while the table is read.
type column struct {
	Column // without a field, the column is left out
	index  int
	could  []string // the fields that its heading can stand for
	rank   int      // of its heading: lower is clearer
}

// byHand is the rank of a column whose field a person has named.
const byHand = -1

var secret = regexp.MustCompile(`(?i)pass(word|wd|phrase)?\b|passw|\bpw\b|secret`)

// columnsOf returns the columns of a row of headings, without choosing their fields yet.
func columnsOf(headings record, named map[string]string) []column {
	columns := make([]column, len(headings.cells))
	for i, heading := range headings.cells {
		c := column{Column: Column{Heading: strings.Join(strings.Fields(heading), " ")}, index: i}
		c.could, c.rank = fieldsOf(heading)
		for name, field := range named {
			if plain(name) == plain(heading) {
				c.could, c.rank = strings.Fields(field), byHand
			}
		}
		if secret.MatchString(heading) {
			c.could = nil
		}
		columns[i] = c
	}
	return columns
}

// countFields returns how many different fields the columns could give.
func countFields(columns []column) int {
	fields := map[string]bool{}
	for _, c := range columns {
		if len(c.could) > 0 {
			fields[c.could[0]] = true
		}
	}
	return len(fields)
}

// assign gives each field to the column with the clearest heading. Equally clear columns share a field
// if they never disagree, as "iLO IP" and "iDRAC IP" do in a fleet of two makes.
func assign(columns []column, rows []record) {
	for _, next := range slices.SortedStableFunc(slices.Values(columns), func(a, b column) int { return cmp.Compare(a.rank, b.rank) }) {
		for _, field := range next.could {
			taken := slices.ContainsFunc(columns, func(c column) bool {
				if field == "macs" { // a second column "MAC" may stand below a title such as "BMC"
					return c.Field != "" && plain(c.Heading) == plain(next.Heading)
				}
				return c.Field == field && (c.rank != next.rank || disagree(rows, c.index, next.index))
			})
			if !taken {
				columns[next.index].Field = field
				break
			}
		}
	}
}

// disagree reports whether a row has different values in two columns.
func disagree(rows []record, i, j int) bool {
	return slices.ContainsFunc(rows, func(r record) bool {
		a, b := r.value(i), r.value(j)
		return a != "" && b != "" && !strings.EqualFold(a, b)
	})
}

// describe notes what becomes of each column.
func (t *Table) describe(columns []column) {
	for _, c := range columns {
		switch {
		case c.Field != "":
			t.Columns = append(t.Columns, c.Column)
		case len(c.could) > 0:
			t.Rivals = append(t.Rivals, Column{c.Heading, c.could[0]})
		case secret.MatchString(c.Heading):
			t.Secret = append(t.Secret, c.Heading)
		case c.Heading != "" && c.rank != byHand:
			t.Ignored = append(t.Ignored, c.Heading)
		}
	}
}

// find returns the index of the column with a heading, or -1.
func find(columns []column, heading string) int {
	return slices.IndexFunc(columns, func(c column) bool { return plain(c.Heading) == plain(heading) })
}

func (c column) hasUndecodedHeading() bool { return strings.Contains(c.Heading, undecoded) }

// check returns an error if the options name a column or a field that they cannot use.
func (o Options) check(columns []column) error {
	for _, heading := range slices.Concat(slices.Sorted(maps.Keys(o.Columns)), slices.Sorted(maps.Keys(o.Where))) {
		switch field := o.Columns[heading]; {
		case find(columns, heading) < 0 && slices.ContainsFunc(columns, column.hasUndecodedHeading):
			return fmt.Errorf("no column has the heading %q, and one heading %w", heading, errNotUTF8)
		case find(columns, heading) < 0:
			return fmt.Errorf("no column has the heading %q: spell it as in the table", heading)
		case field == "":
		case secret.MatchString(columns[find(columns, heading)].Heading):
			return fmt.Errorf("the column %q has passwords, which the inventory must not contain: skip it", heading)
		case !isLabel(field) && !slices.Contains(knownFields(), field):
			return fmt.Errorf("a column cannot be mapped to the field %q: use labels.KEY or one of %s", field, strings.Join(knownFields(), ", "))
		}
	}
	return nil
}
