package inventorycmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/sheet"
)

// importWarnings returns the warnings of the table and of validation about the cells of the new files.
func importWarnings(table sheet.Table, findings inventory.Findings, rows map[string]sheet.Row) []sheet.Warning {
	warnings := slices.Clone(table.Warnings)
	for _, f := range findings {
		row := rows[f.File]
		// A table cannot have the password, so that warning would be in every row.
		if f.Severity == inventory.Warning && row.Headings[f.Field] != "" && f.Rule != inventory.RuleNoPassword {
			warnings = append(warnings, sheet.Warning{Line: row.Line, Heading: row.Headings[f.Field], Message: f.Message})
		}
	}
	slices.SortStableFunc(warnings, func(v, w sheet.Warning) int { return cmp.Compare(v.Line, w.Line) })
	return warnings
}

// printImportWarnings prints each warning once, with all the lines that it applies to.
func printImportWarnings(a *session.App, table string, warnings []sheet.Warning) {
	var distinct []sheet.Warning
	numbers := map[sheet.Warning][]string{}
	for _, w := range warnings {
		key := sheet.Warning{Heading: w.Heading, Message: w.Message}
		if numbers[key] = append(numbers[key], strconv.Itoa(w.Line)); len(numbers[key]) == 1 {
			distinct = append(distinct, key)
		}
	}
	for _, w := range distinct {
		place := "line "
		if len(numbers[w]) > 1 {
			place = "lines "
		}
		if place += strings.Join(numbers[w], ", "); w.Heading != "" {
			place += fmt.Sprintf(", column %q", w.Heading)
		}
		session.Say(a.ErrOut, "%s, %s: warning: %s\n", table, place, w.Message)
	}
}
