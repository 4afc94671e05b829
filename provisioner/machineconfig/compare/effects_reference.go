package compare

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// EffectTables returns the table of effects as Markdown, with a section for each effect.
func EffectTables() string {
	var page strings.Builder
	page.WriteString("\n## Observers\n\n| observer | what a rollout checks |\n| --- | --- |\n")
	for _, o := range observerChecks {
		fmt.Fprintf(&page, "| %s | %s |\n", o.observer, o.checks)
	}
	for _, effect := range byWeight[:len(byWeight)-1] {
		fmt.Fprintf(&page, "\n## Effect `%s`\n\n", effect)
		writeRules(&page, func(r rule) bool { return r.effect == effect })
	}
	page.WriteString("\n## Effect `breaking`\n")
	for _, b := range breakages {
		accepted := "Needs `--allow-breaking " + b.name + "`"
		if b.forbidden {
			accepted = "Always refused"
		}
		fmt.Fprintf(&page, "\n### `%s`\n\n%s: %s.\n\n", b.name, accepted, b.harm)
		if b.rendered {
			page.WriteString("The rollout finishes by applying the manifests, which contain the value.\n\n")
		}
		writeRules(&page, func(r rule) bool { return r.breaks == b })
	}
	writeLegacyKeys(&page)
	return page.String()
}

func writeLegacyKeys(page *strings.Builder) {
	page.WriteString("\n## Keys of `v1alpha1`\n\nA key has the effect of the settings that it decides. The longest key wins, and one that is not listed has its own row above.\n\n")
	page.WriteString("| key | settings |\n| --- | --- |\n")
	for _, key := range effective.LegacyKeys() {
		var settings []string
		for _, p := range effective.Settings(effective.Place{Kind: machineconfig.MainKind, Path: strings.Split(key, ".")}) {
			settings = append(settings, "`"+effective.Change{Kind: p.Kind, Name: p.Name, Path: p.Path}.String()+"`")
		}
		writeCells(page, []string{"`" + key + "`", strings.Join(settings, ", ")})
	}
}

func writeRules(page *strings.Builder, belongs func(rule) bool) {
	rules := slices.DeleteFunc(slices.Clone(effectTable), func(r rule) bool { return !belongs(r) })
	if len(rules) == 0 { // only the cluster shows whether a change breaks it
		return
	}

	columns := []string{"keys", "when", "note", "source"}
	if rules[0].breaks == nil {
		columns = slices.Insert(columns, 2, "observer", "quick")
	}
	writeCells(page, columns)
	writeCells(page, slices.Repeat([]string{"---"}, len(columns)))
	for _, r := range rules {
		var links []string
		for file := range strings.FieldsSeq(r.source) {
			if !path.IsAbs(file) {
				file = path.Join("/", sourceFolder, file)
			}
			links = append(links, fmt.Sprintf("[%s](https://github.com/siderolabs/talos/blob/v1.15.0%s)", path.Base(file), file))
		}
		if r.restarts != "" {
			r.note = "On a change, " + r.restarts + "."
		}
		when := cmp.Or(r.when, &condition{text: "-"})
		cells := []string{"`" + strings.ReplaceAll(r.keys, " ", "`, `") + "`", when.text, cmp.Or(r.note, "-"), strings.Join(links, ", ")}
		if r.breaks == nil {
			observers := string(r.observer)
			if r.traffic {
				observers += ", " + string(ObserveTraffic)
			}

			cells = slices.Insert(cells, 2, observers, map[bool]string{true: "yes", false: "no"}[r.quick])
		}
		writeCells(page, cells)
	}
}

func writeCells(page *strings.Builder, cells []string) {
	page.WriteString("| " + strings.Join(cells, " | ") + " |\n")
}
