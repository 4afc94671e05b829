package reference

import "github.com/talos-provision/provision/provisioner/machineconfig/compare"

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
	return []byte(effectsPage + compare.EffectTables()), nil
}
