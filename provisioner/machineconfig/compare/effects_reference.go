package compare

import (
	"path"
	"strings"
)

// EffectReference is the table of effects, as the manual describes it.
type EffectReference struct {
	Observers []ObserverCheck
	// Effects are ordered by weight, and lack EffectBreaking, whose rows are in Breakages.
	Effects   []EffectRows
	Breakages []BreakageRows
}

// EffectRows are the rows that have one effect.
type EffectRows struct {
	Effect Effect
	Rows   []EffectRow
}

// BreakageRows are the rows that break a cluster in one way. There are none if only the cluster shows whether a change
// breaks it.
type BreakageRows struct {
	Name, Harm string
	// Forbidden is true if no flag accepts it.
	Forbidden bool
	// Rendered is true if Talos writes the value into manifests.
	Rendered bool
	Rows     []EffectRow
}

// EffectRow is a row of the table of effects.
type EffectRow struct {
	Keys []string
	// When is the kind of change to which the row is limited, or "".
	When      string
	Observers []Observer
	Quick     bool
	Note      string
	// Sources are the files that read the keys, as absolute paths in the repository of Talos.
	Sources []string
}

// DescribeEffects returns the table of effects.
func DescribeEffects() EffectReference {
	reference := EffectReference{Observers: observerChecks}
	for _, effect := range byWeight[:len(byWeight)-1] {
		rows := describeRules(func(r rule) bool { return r.effect == effect })
		reference.Effects = append(reference.Effects, EffectRows{Effect: effect, Rows: rows})
	}

	for _, b := range breakages {
		rows := describeRules(func(r rule) bool { return r.breaks == b })
		reference.Breakages = append(reference.Breakages, BreakageRows{
			Name: b.name, Harm: b.harm, Forbidden: b.forbidden, Rendered: b.rendered, Rows: rows,
		})
	}
	return reference
}

func describeRules(belongs func(rule) bool) (rows []EffectRow) {
	for _, r := range effectTable {
		if belongs(r) {
			rows = append(rows, r.describe())
		}
	}
	return rows
}

func (r rule) describe() EffectRow {
	row := EffectRow{Keys: strings.Split(r.keys, " "), Observers: []Observer{r.observer}, Quick: r.quick, Note: r.note}
	if r.when != nil {
		row.When = r.when.text
	}
	if r.traffic {
		row.Observers = append(row.Observers, ObserveTraffic)
	}
	if r.restarts != "" {
		row.Note = "On a change, " + r.restarts + "."
	}

	for file := range strings.FieldsSeq(r.source) {
		if !path.IsAbs(file) {
			file = path.Join("/", sourceFolder, file)
		}
		row.Sources = append(row.Sources, file)
	}
	return row
}
