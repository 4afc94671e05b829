package reference

import "github.com/talos-provision/provision/provisioner/machineconfig"

const effectsPage = `# Effects of config changes

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

[` + "`config diff` and `config apply`" + `](../configs.md#change-running-nodes) show the effect of each changed key.

| effect | the change takes effect |
| --- | --- |
| ` + "`now`" + ` | when the node gets the config |
| ` + "`reboot`" + ` | after the reboot that the rollout makes |
| ` + "`manifests`" + ` | with the manifest step, which needs all control planes and no ` + "`--no-drain`" + `; a worker only stores the key |
| ` + "`upgrade`" + ` | at the next Talos upgrade, so apply the config first |
| ` + "`reinstall`" + ` | when the node is reinstalled, or the volume is wiped; only a new STATE partition ends the pending key |
| ` + "`breaking`" + ` | as its other row says, and breaks something in the running cluster |

A row covers everything below its keys, and the most specific row wins. A document that is added or removed has the last
of its keys' effects in this list. Breaking changes are found by value: moving a setting into another document, or
spelling out its default, breaks nothing. A document or section that only a newer Talos knows is staged with a reboot.
`

// effects returns the page about the effect of each key of a machine config.
func effects(string) ([]byte, error) {
	return []byte(effectsPage + machineconfig.EffectTables()), nil
}
