package reference

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

const effectsPage = `# Effects of config changes

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

[` + "`config diff` and `config apply`" + `](../reference/machine-configs.md#change-running-nodes) compare effective settings, and show the effect of each one that changes.

| effect | the change takes effect |
| --- | --- |
| ` + "`now`" + ` | as soon as the config is applied |
| ` + "`pods`" + ` | in pods that start afterwards; the key is pending until the node reboots |
| ` + "`reboot`" + ` | after the rollout reboots the node |
| ` + "`registration`" + ` | when the kubelet creates its Node; on an existing Node, the key is pending until you run the printed ` + "`kubectl`" + ` command |
| ` + "`manifests`" + ` | at once for new objects; existing ones change with the manifest step, which needs all control planes and no ` + "`--no-drain`" + `; a worker only stores the key |
| ` + "`upgrade`" + ` | at the next Talos upgrade, so apply the config first |
| ` + "`reinstall`" + ` | when the node is reinstalled, or the volume is wiped; only a new STATE partition clears the pending key |
| ` + "`breaking`" + ` | as listed in the key's other row, but disrupts the running cluster |

- A row covers all keys nested under it, and the most specific row wins.
- Adding or removing a document has the effect of whichever of its keys comes last in the table above.
- The observer is what a rollout checks. A quick change restarts nothing and leaves the network alone.
- The rows name settings as the documents of Talos 1.15 do. [The last table](#keys-of-v1alpha1) translates the older keys.
- Settings that only move between v1alpha1 and a document have no effect. They are counted in one line, and in JSON in one key that has "moved".
- A setting that changes as it moves, or that neither config spells out, is named by its place in the documents. A name in parentheses follows from the form, and has no key.
- A key that states a default, or that a worker ignores, is applied at once and changes nothing.
- A document or section known only to a newer Talos version is staged and applied with a reboot.
`

// effects returns the page about the effect of each key of a machine config.
func effects(string) ([]byte, error) {
	table := compare.DescribeEffects()
	var page strings.Builder
	page.WriteString(effectsPage)

	page.WriteString("\n## Observers\n\n")
	writeHeader(&page, "observer", "what a rollout checks")
	for _, o := range table.Observers {
		writeCells(&page, string(o.Observer), o.Checks)
	}

	for _, e := range table.Effects {
		writeEffect(&page, e)
	}

	page.WriteString("\n## Effect `breaking`\n")
	for _, b := range table.Breakages {
		writeBreakage(&page, b)
	}

	writeLegacyKeys(&page)
	return []byte(page.String()), nil
}

func writeEffect(page *strings.Builder, e compare.EffectRows) {
	fmt.Fprintf(page, "\n## Effect `%s`\n\n", e.Effect)
	if len(e.Rows) == 0 {
		return
	}

	writeHeader(page, "keys", "when", "observer", "quick", "note", "source")
	for _, r := range e.Rows {
		observers := make([]string, len(r.Observers))
		for i, o := range r.Observers {
			observers[i] = string(o)
		}
		quick := "no"
		if r.Quick {
			quick = "yes"
		}
		writeCells(page, quoteKeys(r.Keys), orDash(r.When), strings.Join(observers, ", "), quick, orDash(r.Note), linkSources(r.Sources))
	}
}

func writeBreakage(page *strings.Builder, b compare.BreakageRows) {
	accepted := "Needs `--allow-breaking " + b.Name + "`"
	if b.Forbidden {
		accepted = "Always refused"
	}
	fmt.Fprintf(page, "\n### `%s`\n\n%s: %s.\n\n", b.Name, accepted, b.Harm)
	if b.Rendered {
		page.WriteString("The rollout finishes by applying the manifests, which contain the value.\n\n")
	}
	if len(b.Rows) == 0 {
		return
	}

	writeHeader(page, "keys", "when", "note", "source")
	for _, r := range b.Rows {
		writeCells(page, quoteKeys(r.Keys), orDash(r.When), orDash(r.Note), linkSources(r.Sources))
	}
}

func writeLegacyKeys(page *strings.Builder) {
	page.WriteString("\n## Keys of `v1alpha1`\n\nA key has the effect of the settings that it decides. ")
	page.WriteString("The longest key wins, and one that is not listed has its own row above.\n\n")

	writeHeader(page, "key", "settings")
	for _, key := range canonical.LegacyKeys() {
		var settings []string
		for _, p := range canonical.Settings(canonical.Place{Kind: machineconfig.MainKind, Path: strings.Split(key, ".")}) {
			settings = append(settings, canonical.Change{Kind: p.Kind, Name: p.Name, Path: p.Path}.String())
		}
		writeCells(page, "`"+key+"`", quoteKeys(settings))
	}
}

func quoteKeys(keys []string) string {
	quoted := make([]string, len(keys))
	for i, key := range keys {
		quoted[i] = "`" + key + "`"
	}
	return strings.Join(quoted, ", ")
}

func linkSources(files []string) string {
	links := make([]string, len(files))
	for i, file := range files {
		links[i] = fmt.Sprintf("[%s](https://github.com/siderolabs/talos/blob/v1.15.0%s)", path.Base(file), file)
	}
	return strings.Join(links, ", ")
}

func orDash(text string) string { return cmp.Or(text, "-") }

func writeHeader(page *strings.Builder, columns ...string) {
	writeCells(page, columns...)
	writeCells(page, slices.Repeat([]string{"---"}, len(columns))...)
}

func writeCells(page *strings.Builder, cells ...string) {
	page.WriteString("| " + strings.Join(cells, " | ") + " |\n")
}
