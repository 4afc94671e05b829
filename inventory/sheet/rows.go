package sheet

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Row is one machine.
type Row struct {
	Line int // of the file, from 1
	// Values are the cells by the path of their field, such as bmc.address. The hostname is in
	// "name".
	Values map[string]string
	// MACs are those beside the one in Values, for the field macs.
	MACs []string
	// Headings say from which column each field comes.
	Headings map[string]string
}

// Skipped is a row that is not a machine.
type Skipped struct {
	Line   int    `json:"line"`
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// identifying are the fields of which a machine has at least one.
var identifying = []string{"ip", "bmc.address", "serial", "boardSerial", "uuid", "mac", "macs"}

var (
	total = regexp.MustCompile(`(?i)^((grand |sub-?)?totals?|sum|summe|gesamt)(:|\s|$)`)
	// equipment matches the roles of what shares a rack with servers.
	equipment = regexp.MustCompile(`(?i)\b(switch|pdu|ups|patch.?panel|console.?server)\b`)
)

// add adds a row of the table as a machine, unless it is none.
func (t *Table) add(r record, columns []column, o Options) error {
	if chosen, err := r.chosen(columns, o.Where); !chosen || r.repeats(columns) {
		return err
	}
	row, err := r.machine(columns)
	if len(row.Headings) == 0 {
		return err
	}
	skipped := Skipped{Line: r.line, Name: row.Values["name"]}
	hasIdentity := func(field string) bool { return row.Headings[field] != "" }
	switch role := row.Values["labels.role"]; {
	case total.MatchString(strings.TrimSpace(cmp.Or(r.cells...))):
		skipped.Reason = "it is a total"
	case len(o.Where) == 0 && equipment.MatchString(role):
		skipped.Reason = "its role is " + role
	case err != nil:
		return err
	case !slices.ContainsFunc(identifying, hasIdentity) && slices.ContainsFunc(columns, column.identifies):
		skipped.Reason = "it has no address, serial, UUID or MAC"
	default:
		t.Rows, t.Warnings = append(t.Rows, row), append(t.Warnings, r.warnings(columns, row)...)
		return nil
	}
	t.Skipped = append(t.Skipped, skipped)
	return nil
}

func (c column) identifies() bool { return slices.Contains(identifying, c.Field) }

// chosen reports whether the row has one of the wanted values in each of the columns.
func (r record) chosen(columns []column, where map[string][]string) (bool, error) {
	var unreadable error

	for heading, wanted := range where {
		c := columns[find(columns, heading)]
		value := tidy(c.Field, r.value(c.index))
		switch {
		case strings.Contains(value, undecoded): // it may be the wanted value
			unreadable = fmt.Errorf("line %d: %s %w", r.line, c.Heading, errNotUTF8)
		case !slices.ContainsFunc(wanted, func(w string) bool { return strings.EqualFold(tidy(c.Field, w), value) }):
			return false, nil
		}
	}
	return unreadable == nil, unreadable
}

// repeats reports whether the row has the headings again, as above each rack of a long list.
func (r record) repeats(columns []column) bool {
	return !slices.ContainsFunc(columns, func(c column) bool { return c.Field != "" && plain(r.value(c.index)) != plain(c.Heading) })
}

// machine reads the cells of a row. After an error, the row has those that could be read.
func (r record) machine(columns []column) (row Row, err error) {
	row = Row{Line: r.line, Values: map[string]string{}, Headings: map[string]string{}}
	for _, c := range columns {
		if c.Field == "" {
			continue
		}
		values := []string{r.value(c.index)}
		if c.Field == "mac" || c.Field == "macs" {
			values = macsIn(values[0])
		}
		for _, value := range values {
			if lost := damage(value); lost != nil {
				err = cmp.Or(err, fmt.Errorf("line %d: %s %w", r.line, c.Heading, lost))
			} else if value = tidy(c.Field, value); value != "" {
				row.set(c.Column, value)
			}
		}
	}
	row.MACs = slices.DeleteFunc(row.MACs, func(mac string) bool { return mac == row.Values["mac"] })
	return row, cmp.Or(err, row.splitPrefix())
}

// splitPrefix moves the prefix length of ip to netmask.
func (r *Row) splitPrefix() error {
	address, bits, found := strings.Cut(r.Values["ip"], "/")
	if !found {
		return nil
	}
	r.Values["ip"] = address
	length, _ := strconv.Atoi(bits)
	switch mask := r.Values["netmask"]; mask {
	case "":
		r.set(Column{r.Headings["ip"], "netmask"}, bits)
	case bits, net.IP(net.CIDRMask(length, 32)).String():
	default:
		return fmt.Errorf("line %d: %s ends with /%s, but %s is %s: fix one of them", r.Line, r.Headings["ip"], bits, r.Headings["netmask"], mask)
	}
	return nil
}

func (r *Row) set(c Column, value string) {
	if c.Field == "mac" && r.Values["mac"] != "" {
		c.Field = "macs"
	}
	switch {
	case c.Field != "macs":
		r.Values[c.Field], r.Headings[c.Field] = value, c.Heading
	case !slices.Contains(r.MACs, value):
		r.MACs = append(r.MACs, value)
		if !onlyMACs.MatchString(value) || r.Headings["macs"] == "" { // an error is to name the column that has it
			r.Headings["macs"] = c.Heading
		}
	}
}
