package sheet

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input/yamlhint"
)

// Warning is about a doubtful value that was dropped or kept.
type Warning struct {
	Line    int    `json:"line"`
	Heading string `json:"heading,omitempty"` // "" means the whole row
	Message string `json:"message"`
}

// doubts are signs that a value is not what was meant. They are for the fields in which validation accepts almost
// any text. The first that applies is reported.
var doubts = []struct {
	fields  *regexp.Regexp
	applies func(value string) bool
	reason  string
}{
	{freeText, func(v string) bool { return strings.ContainsFunc(v, yamlhint.IsInvisible) }, "it contains an invisible character"},
	{freeText, regexp.MustCompile(`\x{fffd}|[ÃÂ][\x{80}-\x{bf}]|â€`).MatchString, "it seems to have been saved in the wrong encoding"},
	{regexp.MustCompile(`^labels\.role$`), func(v string) bool { return v != "worker" && v != "controlplane" }, "a generated machine config needs the role worker or controlplane"},
	{freeText, regexp.MustCompile(`^[,;:*="'“‘]|[,;:!*"'”’]$|^[^.]*\.$|\?`).MatchString, "it has stray punctuation"}, // a Dell board serial has dots around it
	{regexp.MustCompile(`^(serial|boardSerial)$`), regexp.MustCompile(`[(,;]|\s/\s|^\d+([.' ]\d+)+$`).MatchString, "it looks like a list, a comment or a formatted number"},
}

var (
	freeText = regexp.MustCompile(`^(labels\..*|serial|boardSerial|cluster|interface|installDisk|bmc\.username)$`)
	// notADomain matches a name such as node.1, which loses more than a domain at its first dot.
	notADomain = regexp.MustCompile(`\.(\d[^.]*|.*[^\w.-].*)$`)
)

// warnings returns what is doubtful in the record from which a row was read.
func (r record) warnings(columns []column, row Row) (all []Warning) {
	for i := range r.cells {
		if r.value(i) != "" && (i >= len(columns) || i > 0 && columns[i].Heading == "") { // many programs number the rows in the first
			// The value is not shown, because it may be a password (I9).
			all = append(all, Warning{Line: r.line, Message: fmt.Sprintf("cell %d has no heading and is skipped; check that the cells are in the right columns", i+1)})
			break
		}
	}
	if slices.ContainsFunc(columns, func(c column) bool { return c.Field != "" && c.index >= len(r.cells) }) {
		all = append(all, Warning{Line: r.line, Message: fmt.Sprintf("the row has only %d of %d cells; check that they are in the right columns", len(r.cells), len(columns))})
	}
	for _, c := range columns {
		if message := r.doubt(c, row); message != "" {
			all = append(all, Warning{r.line, c.Heading, message})
		}
	}
	return all
}

// doubt returns what is doubtful in one cell, or "".
func (r record) doubt(c column, row Row) string {
	typed := r.typed(c.index)
	if c.Field == "" || typed == "" {
		return ""
	}
	value := tidy(c.Field, r.value(c.index))
	switch {
	case value == "" && row.Values[c.Field] != "": // another column has the field
		return ""
	case value == "":
		return fmt.Sprintf("%q is treated as empty, so %s is unset or comes from the defaults", typed, c.Field)
	case c.Field == "name" && !strings.EqualFold(value, typed) && notADomain.MatchString(typed):
		return fmt.Sprintf("%q is shortened to %q, because a node name has no dots", typed, value)
	}
	for _, d := range doubts {
		if d.fields.MatchString(c.Field) && d.applies(value) {
			return fmt.Sprintf("%q is imported as is, but %s", value, d.reason)
		}
	}
	return ""
}
