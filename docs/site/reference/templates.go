package reference

import (
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// templatesPage has ~ in place of the backtick.
const templatesPage = `# Template functions

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

[Templates](../reference/machine-configs.md#templates) support Go's ~text/template~ functions, and the following from
[sprig](https://masterminds.github.io/sprig/) and Helm. None reads the environment, files, the network or the clock, or changes its arguments.

| group | functions |
| --- | --- |
ROWS
- ~default~, ~coalesce~, ~empty~ and ~required~ accept a missing value, as in ~.data.mtu | default 1500~. Anywhere else, a missing value is an
  error, even in ~if~. Test for it with ~hasKey~ or ~dig~.
- ~has "vlan"~ tests for an inventory field, while ~has ITEM LIST~ works as in sprig. ~slice~ is the Go built-in.
- ~keys~ and ~values~ are sorted by key. Invalid input to a decoder or a regular expression is an error, so sprig's ~must…~ variants are aliases.
- The message of ~fail~ and ~required~ is shown only if it is a literal.

## topf templates

A ~.tpl~ file in a patch directory is always a template. One referenced directly by the inventory is a template only if it uses one of these values.

| topf value | equivalent |
| --- | --- |
| ~.Node.Host~ ~.Node.IP~ ~.ClusterName~ | ~.name~ ~.ip~ ~.cluster~ |
| ~.Node.Role~ | ~control-plane~ or ~worker~ |
| ~.Data~ | the part of ~.data~ from ~_defaults.yaml~ files |
| ~.Node.Data~ | the part of ~.data~ from the node's file |
| ~.ClusterEndpoint~ ~.KubernetesVersion~ ~.TalosVersion~ ~.SchematicID~ | the matching inventory field; versions start with ~v~ |

~.Node.RuntimeData~ does not exist, so use ~.TalosVersion~. The directory ~{{ .labels.role }}/~ may be named ~control-plane~. Subdirectories are not read.

topf takes its functions from [sprout](https://docs.atom.codes/sprout/). The functions above also work by sprout's names, and with the main argument last,
as in ~get "labels" .Node.Data | toYAML~.

Two functions take the same types in both libraries, so a ~.tpl~ file gets sprout's meaning by the form of the call. ~regexReplaceAll~ does if a
fixed replacement comes before the value. If the expression matches a part of that fixed text, both meanings make sense, and validation rejects the call.
~dig~ takes no default if it has one key, or if it is piped into ~default~ and its last key is a text that is not empty. A dot then separates keys, as in ~dig "labels.team" .Data~.

A patch with the comment ~# topf:redact~ is secret as a whole, so ~config diff~ shows none of its values.
`

// templates returns the page about what a template can use.
func templates(string) ([]byte, error) {
	var rows strings.Builder
	for _, group := range machineconfig.ListFunctionGroups() {
		writeCells(&rows, group.Title, "`"+strings.Join(group.Names, "` `")+"`")
	}

	return []byte(strings.NewReplacer("~", "`", "ROWS", rows.String()).Replace(templatesPage)), nil
}
