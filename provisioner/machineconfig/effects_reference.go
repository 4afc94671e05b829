package machineconfig

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
)

// EffectTables returns the table of effects as Markdown, with a section for each effect.
func EffectTables() string {
	var page strings.Builder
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
	return page.String()
}

func writeRules(page *strings.Builder, belongs func(rule) bool) {
	page.WriteString("| keys | when | note | source |\n| --- | --- | --- | --- |\n")
	for _, r := range slices.DeleteFunc(slices.Clone(effectTable), func(r rule) bool { return !belongs(r) }) {
		var links []string
		for file := range strings.FieldsSeq(r.source) {
			if !path.IsAbs(file) {
				file = path.Join("/", sourceFolder, file)
			}
			links = append(links, fmt.Sprintf("[%s](https://github.com/siderolabs/talos/blob/v1.14.1%s)", path.Base(file), file))
		}
		fmt.Fprintf(page, "| `%s` | %s | %s | %s |\n", strings.ReplaceAll(r.keys, " ", "`, `"), cmp.Or(r.when, &condition{}).text, r.note, strings.Join(links, ", "))
	}
}
