package reference

import (
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// templatesPage has ~ in place of the backtick.
const templatesPage = `# Functions of templates

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

[Templates](../clusters.md#templates) have the functions of Go's ~text/template~, and these of
[sprig](https://masterminds.github.io/sprig/) and Helm. None reads the environment, files, the network or the clock, or changes its arguments.

| group | functions |
| --- | --- |
ROWS
- ~default~, ~coalesce~, ~empty~ and ~required~ accept a missing value, as in ~.data.mtu | default 1500~. Elsewhere it is an
  error, also after ~if~. Test for it with ~hasKey~ or ~dig~.
- ~has "vlan"~ tests for a field of the inventory, and ~has ITEM LIST~ is sprig's. ~slice~ is Go's.
- ~keys~ and ~values~ are sorted by key. Invalid input to a decoder or a regular expression is an error, so sprig's ~must…~ names mean the same.
- The message of ~fail~ and ~required~ is shown only if it is a literal.

## Templates of topf

A ~.tpl~ file in a folder of patches is a template. One that the inventory names by itself is a template if it uses one of these values.

| value | is |
| --- | --- |
| ~.Node.Host~ ~.Node.IP~ ~.ClusterName~ | ~.name~ ~.ip~ ~.cluster~ |
| ~.Node.Role~ | ~control-plane~ or ~worker~ |
| ~.Data~ | the part of ~.data~ from ~_defaults.yaml~ files |
| ~.Node.Data~ | the part of ~.data~ from the node's file |
| ~.ClusterEndpoint~ ~.KubernetesVersion~ ~.TalosVersion~ ~.SchematicID~ | that field of the inventory; versions begin with ~v~ |

~.Node.RuntimeData~ does not exist, so use ~.TalosVersion~. The folder ~{{ .labels.role }}/~ may be named ~control-plane~. Subfolders are not read.
`

// templates returns the page about what a template can use.
func templates(string) ([]byte, error) {
	return []byte(strings.NewReplacer("~", "`", "ROWS", machineconfig.FunctionTable()).Replace(templatesPage)), nil
}
